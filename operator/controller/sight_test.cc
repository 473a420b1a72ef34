// FaultTolerant and the metrics show losses that clients have not noticed yet.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/bad_days_fixture_test.h"
#include "operator/controller/operator.h"

namespace kdb::controller {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

class SightTest : public BadDaysFixture {
 protected:
  void SetZones(const std::string& zones) {
    for (size_t i = 0; i < zones.size(); ++i) {
      const Json patch{
          {"metadata", {{"labels", {{"topology.kubernetes.io/zone", zones.substr(i, 1)}}}}}};
      ASSERT_TRUE(api_.Patch(kube::kNode, "", fmt::format("node-{}", i), patch).ok());
    }
    Pass();
  }
  // Returns each series as its label values and its value, such as "my shop 1 = 3".
  std::vector<std::string> Series(const std::string& name) {
    std::vector<std::string> found;
    for (const auto& family : metrics_.prometheus()->Collect()) {
      for (size_t i = 0; family.name == name && i < family.metric.size(); ++i) {
        std::string labels;
        for (const auto& label : family.metric[i].label) labels += label.value + " ";
        found.push_back(
            fmt::format("{}= {}", labels, static_cast<int>(family.metric[i].gauge.value)));
      }
    }
    return found;
  }
};

TEST_F(SightTest, ProxiesOnOneNodeAreNoFaultTolerance) {
  Start();
  Patch(kube::kPod, "my-proxy-1", {{"spec", {{"nodeName", "node-0"}}}});
  Pass();
  EXPECT_EQ(Condition("FaultTolerant"), "False TooFewNodes");
  EXPECT_THAT(Message("FaultTolerant"), HasSubstr("2 of 2 proxies"));
  PatchSpec(R"({"proxy": {"replicas": 1}})");
  Rounds(2);
  EXPECT_EQ(Condition("FaultTolerant"), "False SingleProxy");
}

TEST_F(SightTest, FiveMembersTolerateOneMoreLossAndThreeDoNot) {
  Start(R"({"shards": {"replicas": 5}})");
  LoseNode("node-4");
  Pass();
  EXPECT_EQ(Condition("FaultTolerant"), "True Spread");
  LoseNode("node-3");
  Pass();
  EXPECT_EQ(Condition("FaultTolerant"), "False MembersUnavailable");
}

TEST_F(SightTest, ZonesCountWhereThereAreThree) {
  Start();
  SetZones("aabbb");
  EXPECT_EQ(Condition("FaultTolerant"), "True Spread");
  SetZones("aabcc");
  EXPECT_EQ(Condition("FaultTolerant"), "False TooFewZones");
  SetZones("abccc");
  EXPECT_THAT(Message("FaultTolerant"), HasSubstr("node or zone"));
}

TEST_F(SightTest, AGroupWithoutPodsStillHasItsSeries) {
  Start();
  for (int i = 0; i < 3; ++i) Delete(kube::kPod, fmt::format("my-shard-1-{}", i));
  Pass();
  EXPECT_THAT(Series("kdb_cluster_members_wanted"),
              UnorderedElementsAre("my shop meta = 3", "my shop 1 = 3"));
  EXPECT_THAT(Series("kdb_cluster_members_healthy"),
              UnorderedElementsAre("my shop meta = 3", "my shop 1 = 0"));
  EXPECT_THAT(Series("kdb_cluster_condition"),
              AllOf(SizeIs(6), Contains("my shop NoLeader False Available = 1")));
  Delete(kube::kCluster, "my");
  Pass();
  EXPECT_THAT(Series("kdb_cluster_condition"), IsEmpty());
}

TEST_F(SightTest, GrowthLooksLikeNoLoss) {
  Start(R"({"shards": {"replicas": 1}})");
  unschedulable_ = {"my-shard-1"};
  PatchSpec(R"({"shards": {"replicas": 3}})");
  Rounds(2);
  EXPECT_THAT(Series("kdb_cluster_members_wanted"), Contains("my shop 1 = 1"));
}

TEST_F(SightTest, ANamespaceWhoseWatchesFailHoldsUpNoOther) {
  const kube::Watcher::Environment env{api_,
                                       store_,
                                       clock_,
                                       metrics_.AddGauge("failing", ""),
                                       obs::NullLogger(),
                                       [](const kube::Kind&, const Json&) {}};
  Watchers watchers;
  for (const char* ns : {"shop", "deleted"}) {
    watchers.push_back(
        std::make_unique<kube::Watcher>(env, kube::kPod, kube::Selection{.ns = ns}, Random(1)));
  }
  EXPECT_FALSE(IsSynced(watchers, "shop"));
  watchers.front()->Step();
  EXPECT_TRUE(IsSynced(watchers, "shop"));
  EXPECT_FALSE(IsSynced(watchers, "deleted"));
}

}  // namespace
}  // namespace kdb::controller
