// RocksDB counts every key comparison in thread-local variables, which a shared library reaches
// slowly. Only iterators need counters, to notice tombstones.
#pragma once

#include <rocksdb/perf_level.h>

namespace kdb::rocks {

// Turns the calling thread's counters off for the object's lifetime.
class WithoutCounters {
 public:
  WithoutCounters() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); }
  ~WithoutCounters() { rocksdb::SetPerfLevel(before_); }
  WithoutCounters(const WithoutCounters&) = delete;
  WithoutCounters& operator=(const WithoutCounters&) = delete;

 private:
  const rocksdb::PerfLevel before_ = rocksdb::GetPerfLevel();
};

}  // namespace kdb::rocks
