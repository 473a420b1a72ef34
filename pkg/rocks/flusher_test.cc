#include <gtest/gtest.h>
#include <rocksdb/env.h>

#include <future>
#include <memory>
#include <string>

#include "pkg/obs/metrics.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

// Occupies every thread that RocksDB has for flushes, for as long as it exists.
class BusyFlushThreads {
 public:
  BusyFlushThreads() {
    rocksdb::Env& env = *rocksdb::Env::Default();
    for (int i = env.GetBackgroundThreads(rocksdb::Env::HIGH); i > 0; --i) {
      env.Schedule(&Wait, new std::shared_future<void>(released_), rocksdb::Env::HIGH);
    }
  }
  ~BusyFlushThreads() { release_.set_value(); }

 private:
  static void Wait(void* released) {
    std::unique_ptr<std::shared_future<void>>(static_cast<std::shared_future<void>*>(released))
        ->wait();
  }

  std::promise<void> release_;
  const std::shared_future<void> released_ = release_.get_future();
};

TEST(FlusherTest, AWriteWaitsForAFlushThatHasNoThreadYet) {
  constexpr size_t kMemtableBytes = 256 << 10;
  MemoryFileSystem fs;
  obs::Registry registry;
  Options options{.block_cache_bytes = 1 << 20};
  options.memtable_bytes = kMemtableBytes;
  options.metrics = &registry;
  const auto engine = *OpenRocksEngine(fs, "/db", options);
  const BusyFlushThreads busy;

  // Each write fills a memtable, and the next write seals that memtable.
  for (int i = 0; i < 4; ++i) {
    const auto batch = engine->NewBatch();
    batch->Put(std::to_string(i), std::string(kMemtableBytes, 'x'));
    ASSERT_TRUE(engine->Write(*batch).ok());
  }
  EXPECT_GT(registry.AddCounter("kdb_rocksdb_write_stall_seconds_total", "").Value(), 0.25);
}

}  // namespace
}  // namespace kdb::rocks
