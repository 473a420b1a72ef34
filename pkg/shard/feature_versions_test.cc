#include "pkg/shard/feature_versions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::shard {
namespace {

TEST(FeatureVersionsTest, EachVersionBelongsToOneRelease) {
  EXPECT_EQ(ReleaseAtMeta(0).release, "0.10.0");
  EXPECT_EQ(ReleaseAtMeta(8).groups, 15u);
  EXPECT_EQ(ReleaseAtMeta(9).groups, 16u);
  EXPECT_EQ(ReleaseAtGroups(15).release, "0.10.0");
  EXPECT_EQ(ReleaseAtGroups(16).release, "0.11.0");
  EXPECT_EQ(ReleaseAtGroups(99).release, kFinalized.release);
}

TEST(FeatureVersionsTest, MetaAndShardGroupsCountApart) {
  EXPECT_TRUE(Supports(0, 9, kFinalized));
  EXPECT_FALSE(Supports(1, 15, kFinalized));
  EXPECT_TRUE(Supports(1, 15, kFloor));
  EXPECT_FALSE(Supports(0, 0, kFloor));
}

TEST(FeatureVersionsTest, ARefusalBelowTheFloorNamesTheStep) {
  for (const uint64_t gid : {0, 3}) {
    const uint32_t floor = kFloor.OfGroup(gid);
    EXPECT_EQ(CheckFloor(gid, floor), absl::OkStatus());
    EXPECT_EQ(CheckRelease("member 1", gid, floor), absl::OkStatus());
    for (const absl::Status& refusal :
         {CheckFloor(gid, floor - 1), CheckRelease("member 1", gid, floor - 1)}) {
      EXPECT_TRUE(absl::IsFailedPrecondition(refusal));
      EXPECT_THAT(refusal.ToString(),
                  ::testing::HasSubstr("to 0.10.0 and run kdbctl upgrade finalize, or stop"));
    }
  }
}

}  // namespace
}  // namespace kdb::shard
