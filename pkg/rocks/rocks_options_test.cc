#include "pkg/rocks/rocks_options.h"

#include <gtest/gtest.h>
#include <rocksdb/table.h>

namespace kdb::rocks {
namespace {

TEST(RocksOptionsTest, ACompactionOfLevel0TakesNoMoreThanTheBlockCache) {
  for (const uint64_t mib : {1, 8, 38, 1024}) {
    const rocksdb::Options options = RocksOptions({.block_cache_bytes = mib << 20});
    EXPECT_LE(options.compaction_readahead_size * options.level0_stop_writes_trigger, mib << 20);
  }
}

TEST(RocksOptionsTest, ASmallCacheGetsSmallPartitions) {
  const auto partition_kib = [](uint64_t mib) {
    const rocksdb::Options options = RocksOptions({.block_cache_bytes = mib << 20});
    return options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()
               ->metadata_block_size >>
           10;
  };
  EXPECT_EQ(partition_kib(8), 4U);
  EXPECT_EQ(partition_kib(1024), 64U);
}

}  // namespace
}  // namespace kdb::rocks
