#include "cmd/process/kv_sizes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::process {
namespace {

// With a full second memtable, and the share of the record cache that each may take at once.
uint64_t MostUsed(const KvSizes& sizes) {
  return sizes.block_cache + 2 * (sizes.memtable + sizes.record_cache / 3) + sizes.record_cache +
         sizes.key_cache + sizes.value_cache + sizes.log_cache;
}

TEST(KvSizesTest, AreTheDocumentedSharesOfALimit) {
  EXPECT_THAT(KvSizesFor({.bytes = (500 + 320) << 20, .limited = true}),
              testing::FieldsAre(100U << 20, 40U << 20, 60U << 20, 25U << 20, 50U << 20, 20U << 20,
                                 50U << 20, 25U << 20));
}

TEST(KvSizesTest, AnOpGetsLessInASmallPod) {
  EXPECT_EQ(KvSizesFor({.bytes = 512 << 20, .limited = true}).op_memory, 48U << 20);
  EXPECT_EQ(KvSizesFor({.bytes = 256 << 20, .limited = true}).op_memory, 24U << 20);
  EXPECT_EQ(KvSizesFor({.bytes = 256 << 20, .limited = false}).op_memory, 48U << 20);
}

TEST(KvSizesTest, LeaveAQuarterOfALimitFree) {
  for (uint64_t bytes = 64 << 20; bytes <= uint64_t{1} << 40; bytes += bytes / 4) {
    EXPECT_LE(MostUsed(KvSizesFor({.bytes = bytes, .limited = true})), bytes / 4 * 3) << bytes;
  }
}

TEST(KvSizesTest, LetThreeServersShareAMachineWithOthers) {
  for (uint64_t bytes = 512 << 20; bytes <= uint64_t{1} << 40; bytes += bytes / 4) {
    EXPECT_LE(3 * MostUsed(KvSizesFor({.bytes = bytes, .limited = false})), bytes / 2) << bytes;
  }
}

}  // namespace
}  // namespace kdb::process
