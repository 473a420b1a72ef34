// Has a RocksDB database flushed. RocksDB's own waits may have no end: for a flush that waits for a
// descriptor (patience.h), or one that RocksDB 7.8 has forgotten.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "pkg/rocks/engine_metrics.h"
#include "pkg/rocks/flush_tracker.h"

namespace kdb::rocks {

// Thread-safe.
class Flusher {
 public:
  // `db` outlives it, and tells `flushes`, which is shared with it. `patient`: its flushes wait for
  // descriptors, and its memtables are never too many for it.
  Flusher(rocksdb::DB& db, std::shared_ptr<const FlushTracker> flushes, bool patient)
      : db_(db), flushes_(std::move(flushes)), patient_(patient) {}

  // Before a write: waits until flushes keep up, as RocksDB does where it is not `patient`.
  // UNAVAILABLE: they cannot for now. A flush that does not begin delays each write by 300 ms. The
  // wait counts as a stall in `metrics`.
  absl::Status AwaitMemory(EngineMetrics& metrics) const;
  // Returns when all that was written is durable.
  rocksdb::Status Flush();
  // After an error: waits for a flush. Or the database is stuck from now on. RocksDB first waits
  // for compactions; `compacting` tells of one that RocksDB does not count as running.
  rocksdb::Status Resume(absl::FunctionRef<bool()> compacting);
  bool stuck() const { return stuck_; }

 private:
  static std::chrono::steady_clock::time_point Soon();
  uint64_t Property(const std::string& name) const;
  rocksdb::Status Flush(bool rocksdb_waits);
  bool WaitsForNothing() const;

  rocksdb::DB& db_;
  const std::shared_ptr<const FlushTracker> flushes_;
  const bool patient_;
  std::atomic<uint64_t> resumed_after_ = 0;  // the error count at the last successful Resume
  std::atomic<bool> stuck_ = false;
};

}  // namespace kdb::rocks
