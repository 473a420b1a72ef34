// A good volume goes only after the delay, and only when its successor has a place.
#include <chrono>

#include "operator/simulation/admission.h"
#include "operator/simulation/cloud.h"
#include "operator/simulation/fixture_test.h"

namespace kdb::simulation {
namespace {

using std::chrono::minutes;

class PlaceholderTest : public ScriptedTest {
 protected:
  static constexpr char kQuick[] = R"({"replacementDelay": "30s", "proxy": {"replicas": 1}})";

  void CrowdAllNodes(int spare_millicores = 0) {
    for (const std::string& node : world_.api.NamesOf(kube::kNode)) {
      CrowdNode(world_, node, spare_millicores);
    }
  }
  void LoseNodeWithoutRoom() {
    Install(kQuick);
    CrowdAllNodes();
    world_.SetNodeReady("node-2", false);
    rig_.Wait(minutes(3));
  }
  // The repair waits without harm, Stalled quotes the cause, and its removal ends the wait.
  void ExpectRepairWaitsFor(const std::string& cause) {
    world_.SetNodeReady("node-2", false);
    Settle();
    ASSERT_THAT(message_, AllOf(HasSubstr(cause), HasSubstr("PVC data-my-")));
    EXPECT_EQ(VolumesDeleted(), 0);
    EXPECT_TRUE(Serves());
    Obey();
    EXPECT_EQ(Settle(), "Healthy");
    EXPECT_EQ(VolumesDeleted(), 2);
  }
  void ExpectRepair() {
    world_.SetNodeReady("node-2", false);
    EXPECT_EQ(Settle(), "Healthy");
    EXPECT_EQ(VolumesDeleted(), 2);
    EXPECT_EQ(CountPods(IsPlaceholder), 0);
    EXPECT_EQ(world_.All(kube::kVolumeClaim).size(), 6);
  }
};

TEST_F(PlaceholderTest, TheDelayStartsAgainWhenTheMajorityReturns) {
  Install();
  for (const char* node : {"node-0", "node-1", "node-2"}) world_.SetNodeReady(node, false);
  rig_.Wait(minutes(25));
  for (const char* node : {"node-0", "node-1"}) world_.SetNodeReady(node, true);
  rig_.Wait(minutes(9));
  world_.SetNodeReady("node-2", true);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(VolumesDeleted(), 0);
}

TEST_F(PlaceholderTest, ANodeThatReturnsFirstCostsOnlyThePlaceholders) {
  LoseNodeWithoutRoom();
  EXPECT_EQ(CountPods(IsPlaceholder), 2);
  EXPECT_TRUE(rig_.Is("Stalled", "False"));
  world_.SetNodeReady("node-2", true);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(VolumesDeleted(), 0);
  EXPECT_EQ(CountPods(IsPlaceholder), 0);
}

TEST_F(PlaceholderTest, TwoGroupsThatWantOnePlaceLoseOneVolume) {
  LoseNodeWithoutRoom();
  CrowdNode(world_, world_.AddNode(), 100);
  Settle();
  EXPECT_EQ(VolumesDeleted(), 1);
  EXPECT_EQ(kube::TextAt(world_.Cluster(), "/status/members"), "5/6");
}

TEST_F(PlaceholderTest, AGroupServesWhileAForeignPodHasTheSuccessorsPlace) {
  LoseNodeWithoutRoom();
  const std::string node = world_.AddNode();
  Await([&] { return VolumesDeleted() > 0; });
  world_.SetCapacity(node, 0);
  EXPECT_EQ(Settle(), "Unschedulable");
  EXPECT_TRUE(Serves());
  Obey();
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(PlaceholderTest, AMoveWhoseSuccessorLostItsPlaceAllowsFewerGroups) {
  Install(R"({"moveMembers": true, "shards": {"count": 2}})");
  Change(R"({"shards": {"storage": {"size": "5Gi"}}})");
  Await([&] { return VolumesDeleted() > 0; });
  for (const std::string& node : world_.api.NamesOf(kube::kNode)) world_.SetCapacity(node, 0);
  rig_.Wait(minutes(11));
  Change(R"({"shards": {"count": 1}})");
  rig_.Wait(minutes(2));
  EXPECT_EQ(world_.servers.catalog.wanted_size(), 1);
}

TEST_F(PlaceholderTest, APlaceholderMakesTheAutoscalerAddANode) {
  Install(kQuick);
  CrowdAllNodes();
  world_.autoscaler_delay = minutes(7);
  ExpectRepair();
  EXPECT_EQ(Lines("Stalled True"), 0);
}

TEST_F(PlaceholderTest, FullNodesKeepTheVolumes) {
  Install(kQuick);
  CrowdAllNodes();
  ExpectRepairWaitsFor("Insufficient cpu");
}

TEST_F(PlaceholderTest, TheUsersAntiAffinityKeepsTheVolume) {
  Install(R"({"replacementDelay": "30s", "meta": {"replicas": 1}, "shards": {"podTemplate": {"spec":
      {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": {"app.kubernetes.io/component": "shard"}}}]}}}}}})");
  world_.SetNodeReady("node-2", false);
  Settle();
  EXPECT_THAT(message_, HasSubstr("anti-affinity"));
  EXPECT_EQ(VolumesDeleted(), 0);
  world_.SetNodeReady("node-2", true);
  // The member's own pod does not keep its placeholder away.
  Change(R"({"moveMembers": true, "shards": {"storage": {"className": "network"}}})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(VolumesDeleted(), 3);
}

TEST_F(PlaceholderTest, AFullQuotaOfPodsKeepsTheVolumes) {
  Install(kQuick);
  world_.quota_is_full = true;
  ExpectRepairWaitsFor("exceeded quota");
}

TEST_F(PlaceholderTest, AFullQuotaOfClaimsKeepsTheVolumes) {
  Install(kQuick);
  world_.quotas[kube::kVolumeClaim] = 6;
  ExpectRepairWaitsFor("exceeded quota");
}

TEST_F(PlaceholderTest, AClassWithoutVolumesKeepsTheOldOnes) {
  Install(kQuick);
  world_.exhausted_classes = {kLocalClass};
  ExpectRepairWaitsFor("free storage");
}

TEST_F(PlaceholderTest, APolicyThatRefusesTheJobKeepsTheVolumes) {
  Install(kQuick);
  world_.policies = {kNoPlaceholderJobs};
  ExpectRepairWaitsFor(kNoPlaceholderJobs);
}

TEST_F(PlaceholderTest, APolicyThatRefusesThePodKeepsTheVolumes) {
  Install(kQuick);
  world_.policies = {kNoPlaceholderPods};
  ExpectRepairWaitsFor(kNoPlaceholderPods);
}

TEST_F(PlaceholderTest, AClaimThatAPersonDeletesNeedsNoPlaceholder) {
  Install(kQuick);
  world_.policies = {kNoPlaceholderJobs};
  world_.SetNodeReady("node-2", false);
  Settle();
  for (const char* claim : {"data-my-meta-2", "data-my-shard-1-2"})
    world_.Delete(kube::kVolumeClaim, claim);
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(PlaceholderTest, ARepairNeedsNoEphemeralVolumeInAJob) {
  Install(kQuick);
  world_.policies = {kNoEphemeralInJobs};
  ExpectRepair();
}

TEST_F(PlaceholderTest, ARepairNeedsNoEphemeralVolumeInAPod) {
  Install(kQuick);
  world_.policies = {kNoEphemeralInPods};
  ExpectRepair();
}

TEST_F(PlaceholderTest, APlaceholderUsesUpNoHandMadeVolume) {
  Install(kQuick, 3, kManualClass);
  ExpectRepair();
  const auto is_used_up = [](const Json* volume) {
    return kube::TextAt(*volume, "/status/phase") == "Released";
  };
  EXPECT_EQ(std::ranges::count_if(world_.All(kube::kVolume), is_used_up), 2);
}

TEST_F(PlaceholderTest, AChangeOfStorageNeedsOnlyOneMillicore) {
  Install(R"({"placement": "Nodes"})");
  CrowdAllNodes();
  Change(R"({"moveMembers": true, "shards": {"storage": {"className": "network"}}})");
  Settle();
  EXPECT_THAT(message_, HasSubstr("Insufficient cpu"));
  EXPECT_EQ(VolumesDeleted(), 0);
  CrowdAllNodes(/*spare_millicores=*/1);
  rig_.Wait(minutes(1));
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(VolumesDeleted(), 3);
}

TEST_F(PlaceholderTest, ANewClassWithoutVolumesCostsNoMember) {
  Install();
  world_.exhausted_classes = {kNetworkClass};
  Change(R"({"moveMembers": true, "shards": {"storage": {"className": "network"}}})");
  EXPECT_EQ(Settle(), "NoPlace");
  EXPECT_THAT(message_, HasSubstr("set spec.shards.storage back"));
  Change(R"({"shards": {"storage": {"className": null}}})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(VolumesDeleted(), 0);
}

TEST_F(PlaceholderTest, FullNodesThatComeAndGoCostNoVolume) {
  Install(R"({"moveMembers": true})", 2);
  for (int i = 0; i < 3; ++i) {
    CrowdNode(world_, world_.AddNode());
    rig_.Wait(minutes(15));
  }
  EXPECT_EQ(VolumesDeleted(), 0);
  world_.AddNode();
  rig_.Wait(minutes(90));
  EXPECT_EQ(Tolerance(), "Spread");
  EXPECT_EQ(VolumesDeleted(), 2);
}

// The parameter is the number of writes before the operator dies.
class KilledRepairTest : public PlaceholderTest, public ::testing::WithParamInterface<int> {};

TEST_P(KilledRepairTest, TheNextOperatorFinishesTheRepair) {
  Install(kQuick);
  rig_.KillOperatorAfter(GetParam());
  ExpectRepair();
}

INSTANTIATE_TEST_SUITE_P(AtEachWrite, KilledRepairTest, ::testing::Range(0, 30));

}  // namespace
}  // namespace kdb::simulation
