#include "cmd/process/disk_sizes.h"

#include <gmock/gmock.h>

namespace kdb::process {
namespace {

TEST(DiskSizesTest, AreTheDocumentedSharesOfASmallDisk) {
  EXPECT_THAT(DiskSizesFor(256 << 20),
              testing::FieldsAre(4U << 20, 4U << 20, 8U << 20, 4U << 20, 8U << 20, 85U));
}

TEST(DiskSizesTest, LeaveTheDefaultsOnALargeDisk) {
  const DiskSizes sizes = DiskSizesFor(uint64_t{4} << 30);
  EXPECT_GE(sizes.flush_log, 64U << 20);
  EXPECT_GE(sizes.reserve, 16U << 20);
  EXPECT_EQ(sizes.disk_full, 100);
}

TEST(DiskSizesTest, RefuseGrowthWellBeforeTheReserve) {
  for (uint64_t bytes = 16 << 20; bytes <= 512 << 20; bytes += bytes / 8) {
    const DiskSizes sizes = DiskSizesFor(bytes);
    EXPECT_GE(bytes / 100 * (100 - sizes.disk_full), 2 * sizes.reserve) << bytes;
  }
}

TEST(LogRetentionTest, GrowsWithDiskAndMemoryAsFarAsDescriptorsAllow) {
  constexpr uint64_t kGibibyte = 1 << 30;
  LogResources has{.disk_bytes = 20 * kGibibyte,
                   .memory_bytes = kGibibyte,
                   .descriptors = 1 << 20,
                   .segment_bytes = 32 << 20};
  EXPECT_THAT(LogRetentionFor(has), testing::FieldsAre(4 * kGibibyte, kGibibyte, 8U << 20));
  has.disk_bytes = 200 * kGibibyte;
  has.memory_bytes = 12 * kGibibyte;
  EXPECT_THAT(LogRetentionFor(has), testing::FieldsAre(10 * kGibibyte, 4 * kGibibyte, 32U << 20));
  has.disk_bytes = 4000 * kGibibyte;
  EXPECT_EQ(LogRetentionFor(has).hold_bytes, 64 * kGibibyte);
  has.segment_bytes = 8 << 20;
  EXPECT_EQ(LogRetentionFor(has).hold_bytes, 16 * kGibibyte);
  has.descriptors = 1024;
  EXPECT_EQ(LogRetentionFor(has).hold_bytes, 4 * kGibibyte);
}

}  // namespace
}  // namespace kdb::process
