#include "pkg/rocks/size_book.h"

#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/table.h>

#include <memory>
#include <string>

#include "pkg/base/random.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

class SizeBookTest : public ::testing::Test {
 protected:
  void Open() {
    engine_.reset();
    engine_ = OpenRocksEngine(fs_, "/db", {.block_cache_bytes = 1 << 20}).value();
  }
  std::string Noise(size_t bytes) {
    std::string value(bytes, 0);
    for (char& c : value) c = static_cast<char>(random_.Next());
    return value;
  }
  static std::string Key(size_t partition, int i) {
    return storage::RangeOfPartition(partition).first + std::to_string(i);
  }
  void Fill(size_t partition, int keys, size_t bytes, bool compressible = false) {
    auto batch = engine_->NewBatch();
    for (int i = 0; i < keys; ++i) {
      batch->Put(Key(partition, i), compressible ? std::string(bytes, 'v') : Noise(bytes));
    }
    ASSERT_TRUE(engine_->Write(*batch).ok());
  }
  double SizeOf(size_t partition) {
    return static_cast<double>(engine_->ApproximateSizes().value()[partition]);
  }

  Random random_{7};
  MemoryFileSystem fs_;
  std::unique_ptr<storage::Engine> engine_;
};

TEST_F(SizeBookTest, CountsRecordsOnceInMemoryInTablesAndInBlobFiles) {
  const size_t cache = storage::PartitionAt(128, 2);
  Open();
  Fill(128, 200, 1000);
  Fill(cache, 20, 50'000);
  for (int step = 0; step < 3; ++step) {
    EXPECT_NEAR(SizeOf(128), 200'000, 10'000) << step;
    EXPECT_NEAR(SizeOf(cache), 1'000'000, 10'000) << step;
    EXPECT_EQ(SizeOf(129), 0) << step;
    ASSERT_TRUE(engine_->Flush().ok());
    if (step == 1) Open();
  }
}

TEST_F(SizeBookTest, CountsTablesAfterCompression) {
  Open();
  Fill(1, 200, 1000, /*compressible=*/true);
  Fill(2, 200, 1000);
  ASSERT_TRUE(engine_->Flush().ok());
  EXPECT_LT(SizeOf(1), 30'000);
  EXPECT_NEAR(SizeOf(2), 200'000, 10'000);
}

TEST_F(SizeBookTest, ForgetsAnEmptiedPartitionBeforeItIsCompacted) {
  Open();
  Fill(1, 10, 50'000);
  Fill(2, 100, 1000);
  ASSERT_TRUE(engine_->Flush().ok());
  Fill(1, 100, 1000);
  auto batch = engine_->NewBatch();
  const auto [first, end] = storage::RangeOfPartition(1);
  batch->Put(Key(1, 0), "before");
  batch->DeleteRange(first, end);
  batch->Put(Key(1, 0), "v");
  ASSERT_TRUE(engine_->Write(*batch).ok());
  EXPECT_EQ(SizeOf(1), 5);
  EXPECT_NEAR(SizeOf(2), 100'000, 5000);
}

TEST_F(SizeBookTest, EstimatesTheTablesOfAnEarlierRelease) {
  {
    const auto env = rocksdb::NewCompositeEnv(std::make_shared<EnvAdapter>(fs_));
    rocksdb::Options options = RocksOptions({.block_cache_bytes = 1 << 20});
    options.env = env.get();
    // Earlier releases wrote these blocks. An estimate can be off by one block.
    options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->block_size = 4 << 10;
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, "/db", &opened).ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    for (int i = 0; i < 400; ++i)
      ASSERT_TRUE(db->Put({}, Key(i < 100 ? 1 : 2, i), Noise(1000)).ok());
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(db->Put({}, Key(3, i), Noise(50'000)).ok());
    ASSERT_TRUE(db->Flush({}).ok());
  }
  Open();
  EXPECT_NEAR(SizeOf(1), 100'000, 15'000);
  EXPECT_NEAR(SizeOf(2), 300'000, 15'000);
  EXPECT_NEAR(SizeOf(3), 500'000, 15'000);
}

}  // namespace
}  // namespace kdb::rocks
