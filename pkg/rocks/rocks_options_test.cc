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

TEST(RocksOptionsTest, FilesFollowTheDisk) {
  const auto file_mib = [](uint64_t disk_gib) {
    return FitToDisk(RocksOptions({}), disk_gib << 30).blob_file_size >> 20;
  };
  EXPECT_EQ(file_mib(1), 2U);
  EXPECT_EQ(file_mib(200), 64U);
  EXPECT_EQ(file_mib(2048), 256U);
  EXPECT_EQ(file_mib(8192), 256U);
}

TEST(RocksOptionsTest, CompactionsNeedCoresAndMemory) {
  const auto compactions = [](uint64_t mib, unsigned cores) {
    return RocksOptions({.block_cache_bytes = mib << 20, .cores = cores})
        .max_background_compactions;
  };
  EXPECT_EQ(compactions(38, 64), 1);
  EXPECT_EQ(compactions(1024, 4), 2);
  EXPECT_EQ(compactions(1024, 64), 4);
}

}  // namespace
}  // namespace kdb::rocks
