#include "pkg/storage/partition_sizes.h"

#include <gtest/gtest.h>

#include <string>

#include "pkg/storage/write_buffer_fixture_test.h"

namespace kdb::storage {
namespace {

TEST(PartitionSizesTest, ARangeHoldsAPartitionOnlyIfItHasAllOfItsKeys) {
  for (size_t partition = 0; partition < kPartitions; ++partition) {
    const auto [first, end] = RangeOfPartition(partition);
    ASSERT_EQ(PartitionOfRecord(first + "key"), partition);
    if (partition == kOtherRecords) continue;
    ASSERT_EQ(PartitionsWithin(first, end), PartitionSet().set(partition));
    ASSERT_TRUE(PartitionsWithin(first + "a", end).none());
    ASSERT_TRUE(PartitionsWithin(first, first + "z").none());
  }
  EXPECT_EQ(PartitionsWithin("\x01\x40", "\x01\x41"),
            PartitionSet().set(320).set(PartitionAt(320, 5)));
  EXPECT_EQ(PartitionOfRecord("\xff\xff system"), kOtherRecords);
  EXPECT_EQ(PartitionOfRecord(""), kOtherRecords);
}

TEST_F(WriteBufferTest, SizesCountTheNewestValueOfEachKey) {
  Open(1 << 20);
  const std::string key = RangeOfPartition(7).first + "k";
  for (const size_t size : {500, 10, 200, 96}) {
    ASSERT_TRUE(Put(key, std::string(size, 'v')).ok());
    EXPECT_EQ(engine_->ApproximateSizes()->at(7), 4 + size);
  }
  ASSERT_TRUE(engine_->Flush().ok());
  auto batch = engine_->NewBatch();
  batch->Put(key + "2", "gone");
  batch->Delete(key + "2");
  batch->Delete(key + "2");
  ASSERT_TRUE(engine_->Write(*batch).ok());
  EXPECT_EQ(engine_->ApproximateSizes()->at(7), 100U);
}

TEST_F(WriteBufferTest, SizesOfAnEmptiedPartitionStartAnew) {
  Open(1 << 20);
  const auto [first, end] = RangeOfPartition(7);
  ASSERT_TRUE(Put(first + "a", "in the engine").ok() && engine_->Flush().ok());
  ASSERT_TRUE(Put(first + "b", "in the buffer").ok() && Put(RangeOfPartition(8).first, "v").ok());
  auto batch = engine_->NewBatch();
  batch->DeleteRange(first, end);
  batch->Put(first + "b", "again");
  batch->Put(first + "b", "v");
  ASSERT_TRUE(engine_->Write(*batch).ok());
  EXPECT_EQ(engine_->ApproximateSizes()->at(7), 5U);
  EXPECT_EQ(engine_->ApproximateSizes()->at(8), 4U);
}

}  // namespace
}  // namespace kdb::storage
