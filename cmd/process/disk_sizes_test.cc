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

}  // namespace
}  // namespace kdb::process
