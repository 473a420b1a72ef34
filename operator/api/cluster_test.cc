#include "operator/api/cluster.h"

#include <gtest/gtest.h>

namespace kdb::api {
namespace {

TEST(ClusterTest, HasTheDefaultsOfTheApi) {
  auto cluster = ParseCluster({{"metadata", {{"name", "my"}}}, {"spec", {{"image", "i"}}}});
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  EXPECT_EQ(cluster->meta.replicas, 3);
  EXPECT_EQ(cluster->meta.storage_size, "1Gi");
  EXPECT_EQ(cluster->shard_groups, 1);
  EXPECT_EQ(cluster->shard.storage_size, "10Gi");
  EXPECT_EQ(cluster->proxy.replicas, 2);
  EXPECT_EQ(cluster->PasswordSecret(), "my-auth");
  EXPECT_TRUE(cluster->auth);
  EXPECT_FALSE(cluster->allow_cross_group);
  EXPECT_TRUE(cluster->balance_leaders);
  EXPECT_FALSE(cluster->delete_data);
  EXPECT_EQ(cluster->replacement_delay, std::chrono::minutes(10));
  EXPECT_EQ(cluster->network_policy.enabled, std::nullopt);
}

TEST(ClusterTest, ReadsTheReplacementDelay) {
  const auto parse = [](const char* delay) {
    return ParseCluster(
        {{"metadata", {{"name", "my"}}}, {"spec", {{"image", "i"}, {"replacementDelay", delay}}}});
  };
  EXPECT_EQ(parse("1h30m").value().replacement_delay, std::chrono::minutes(90));
  EXPECT_EQ(parse("Never").value().replacement_delay, std::nullopt);
  EXPECT_FALSE(parse("soon").ok());
}

TEST(ClusterTest, HasOneGroupAtLeastAndOneForEachSlotAtMost) {
  for (const int count : {-1, 0, 1, 1024, 1025}) {
    const auto cluster = ParseCluster({{"metadata", {{"name", "my"}}},
                                       {"spec", {{"image", "i"}, {"shards", {{"count", count}}}}}});
    EXPECT_EQ(cluster.ok(), count == 1 || count == 1024) << count;
  }
}

TEST(ClusterTest, NeedsAnImage) {
  EXPECT_TRUE(absl::IsInvalidArgument(ParseCluster({{"metadata", {{"name", "my"}}}}).status()));
}

}  // namespace
}  // namespace kdb::api
