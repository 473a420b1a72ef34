// Exports RocksDB's write stalls, compaction debt and dead bytes (kdb_rocksdb_*).
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <chrono>

#include "pkg/base/mutex.h"
#include "pkg/obs/metrics.h"

namespace kdb::rocks {

// Listens to one database. The gauges change when a flush or a compaction ends. Thread-safe.
class EngineMetrics final : public rocksdb::EventListener {
 public:
  // `registry` outlives it; null: nothing is exported.
  explicit EngineMetrics(obs::Registry* registry);

  // Reads the gauges from `db`. The owner calls it once after opening.
  void Refresh(rocksdb::DB& db);
  // Calls db.Write, and counts its time if RocksDB delays or stops writes meanwhile.
  rocksdb::Status Write(rocksdb::DB& db, const rocksdb::WriteOptions& options,
                        rocksdb::WriteBatch& batch);
  // Counts the time from `start` until now as a stall.
  void NoteStallSince(std::chrono::steady_clock::time_point start);
  void SetSpace(uint64_t dead_bytes, size_t queued_tables) {
    dead_bytes_.Set(static_cast<double>(dead_bytes));
    queued_tables_.Set(static_cast<double>(queued_tables));
  }
  void NoteReclaimError() { reclaim_errors_.Increment(); }

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override { Refresh(*db); }
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) override {
    Refresh(*db);
  }
  void OnStallConditionsChanged(const rocksdb::WriteStallInfo& info) override;

 private:
  obs::Registry unexported_;
  obs::Registry& registry_;
  obs::Gauge& stall_;
  obs::Counter& stall_seconds_;
  obs::Gauge& dead_bytes_;
  obs::Gauge& queued_tables_;
  obs::Counter& reclaim_errors_;

  Mutex mu_;  // keeps an older reading from overwriting a newer one
  obs::Gauge& debt_;
  obs::Gauge& level0_files_;
};

}  // namespace kdb::rocks
