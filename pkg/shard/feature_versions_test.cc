#include "pkg/shard/feature_versions.h"

#include <gtest/gtest.h>

namespace kdb::shard {
namespace {

TEST(FeatureVersionsTest, EachVersionBelongsToOneRelease) {
  EXPECT_EQ(ReleaseAtMeta(0).release, "0.8.0");
  EXPECT_EQ(ReleaseAtMeta(6).groups, 13u);
  EXPECT_EQ(ReleaseAtMeta(7).groups, 14u);
  EXPECT_EQ(ReleaseAtMeta(8).groups, 15u);
  EXPECT_EQ(ReleaseAtGroups(13).release, "0.8.0");
  EXPECT_EQ(ReleaseAtGroups(14).release, "0.9.0");
  EXPECT_EQ(ReleaseAtGroups(15).release, "0.10.0");
  EXPECT_EQ(ReleaseAtGroups(99).release, kFinalized.release);
}

TEST(FeatureVersionsTest, MetaAndShardGroupsCountApart) {
  EXPECT_TRUE(Supports(0, 8, kFinalized));
  EXPECT_FALSE(Supports(1, 14, kFinalized));
  EXPECT_TRUE(Supports(1, 14, kRelease09));
  EXPECT_FALSE(Supports(0, 0, kRelease09));
}

}  // namespace
}  // namespace kdb::shard
