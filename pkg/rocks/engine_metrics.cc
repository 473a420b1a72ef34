#include "pkg/rocks/engine_metrics.h"

#include <cstdint>
#include <cstdlib>
#include <string>

namespace kdb::rocks {

EngineMetrics::EngineMetrics(obs::Registry* registry)
    : registry_(registry != nullptr ? *registry : unexported_),
      stall_(registry_.AddGauge("kdb_rocksdb_write_stall",
                                "0: RocksDB accepts writes, 1: delays writes, 2: stops writes")),
      stall_seconds_(registry_.AddCounter("kdb_rocksdb_write_stall_seconds_total",
                                          "Time that writes waited for flushes or compactions")),
      dead_bytes_(registry_.AddGauge("kdb_rocksdb_dead_bytes",
                                     "Estimated bytes of replaced and deleted data in files")),
      queued_tables_(registry_.AddGauge("kdb_rocksdb_reclaim_queued_tables",
                                        "Tables that kdbctl compact has yet to rewrite")),
      reclaim_errors_(
          registry_.AddCounter("kdb_rocksdb_reclaim_errors_total",
                               "Failed attempts to free dead bytes; state/LOG has the cause")),
      debt_(registry_.AddGauge("kdb_rocksdb_compaction_debt_bytes",
                               "Bytes that compactions have yet to rewrite, as RocksDB estimates")),
      level0_files_(registry_.AddGauge("kdb_rocksdb_level0_files",
                                       "Files in level 0; too many of them stall writes")) {
  stall_.Set(0);  // the database that a snapshot replaced may have been stalled
}

void EngineMetrics::Refresh(rocksdb::DB& db) {
  using Names = rocksdb::DB::Properties;
  MutexLock lock(mu_);
  if (uint64_t debt = 0; db.GetIntProperty(Names::kEstimatePendingCompactionBytes, &debt)) {
    debt_.Set(static_cast<double>(debt));
  }
  if (std::string files; db.GetProperty(Names::kNumFilesAtLevelPrefix + "0", &files)) {
    level0_files_.Set(std::strtod(files.c_str(), nullptr));
  }
}

rocksdb::Status EngineMetrics::Write(rocksdb::DB& db, const rocksdb::WriteOptions& options,
                                     rocksdb::WriteBatch& batch) {
  const auto start = std::chrono::steady_clock::now();
  const bool stalled = stall_.Value() > 0;
  rocksdb::Status status = db.Write(options, &batch);
  if (stalled || stall_.Value() > 0) NoteStallSince(start);
  return status;
}

void EngineMetrics::NoteStallSince(std::chrono::steady_clock::time_point start) {
  const std::chrono::duration<double> waited = std::chrono::steady_clock::now() - start;
  stall_seconds_.Increment(waited.count());
}

void EngineMetrics::OnStallConditionsChanged(const rocksdb::WriteStallInfo& info) {
  switch (info.condition.cur) {
    case rocksdb::WriteStallCondition::kNormal:
      return stall_.Set(0);
    case rocksdb::WriteStallCondition::kDelayed:
      return stall_.Set(1);
    case rocksdb::WriteStallCondition::kStopped:
      return stall_.Set(2);
  }
}

}  // namespace kdb::rocks
