// spec.moveMembers replaces members for other volumes, and spreads them over the nodes.
#include "operator/simulation/fixture_test.h"

namespace kdb::simulation {
namespace {

using ::testing::ElementsAre;

constexpr char kClass[] = "/spec/storageClassName";
constexpr char kGivenUp[] = "the operator deletes PersistentVolumeClaim";

class MemberMovesTest : public ScriptedTest {
 protected:
  static constexpr char kToNetwork[] =
      R"({"moveMembers": true, "shards": {"storage": {"className": "network"}}})";

  // Returns the most members of shard groups that were away at one time.
  int MostAwayIn(int ticks) {
    int most = 0;
    for (int i = 0; i < ticks; ++i) {
      Ticks(1);
      int away = 0;
      for (const catalog::Group& group : world_.servers.catalog.groups()) {
        const auto works = [&](const catalog::Member& member) {
          return world_.servers.Runs(member) && world_.servers.IsReady(member.address());
        };
        const int missing = 3 - static_cast<int>(std::ranges::count_if(group.members(), works));
        EXPECT_LE(missing, 1);
        away += missing;
      }
      most = std::max(most, away);
    }
    return most;
  }
  // The scheduler finds no node for a pod whose new claim cannot be provisioned.
  void BeginTrialThatFails() {
    Change(kToNetwork);
    while (Lines(kGivenUp) == 0 && world_.now < std::chrono::minutes(5)) Ticks(1);
    world_.Delete(kube::kStorageClass, kNetworkClass);
  }
};

TEST_F(MemberMovesTest, OneMemberTriesTheClassAndThenEachGroupMovesOneAtATime) {
  Install(R"({"shards": {"count": 2}})");
  Change(kToNetwork);
  Await([&] { return VolumesDeleted() > 0; });
  EXPECT_EQ(MostAwayIn(7), 1);
  EXPECT_EQ(MostAwayIn(50), 2);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims(kClass), Each("network"));
  EXPECT_EQ(Lines(kGivenUp), 6);
}

TEST_F(MemberMovesTest, SlotsWaitForTheLastMember) {
  Install();
  Change(kToNetwork);
  while (Lines(kGivenUp) < 3 && world_.now < std::chrono::minutes(10)) Ticks(1);
  Change(R"({"shards": {"count": 2}})");
  const catalog::Catalog& catalog = world_.servers.catalog;
  while (catalog.wanted().size() < 2 && world_.now < std::chrono::minutes(20)) Ticks(1);
  EXPECT_EQ(catalog.wanted().size(), 2);
  EXPECT_EQ(MostAwayIn(1), 0);
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(MemberMovesTest, VolumesThatCannotGrowOrMustShrinkAreReplaced) {
  Install(R"({"moveMembers": true})");
  for (const char* size : {"20Gi", "5Gi"}) {
    Change(fmt::format(R"({{"shards": {{"storage": {{"size": "{}"}}}}}})", size));
    EXPECT_EQ(Settle(), "Healthy");
    EXPECT_THAT(OfClaims("/status/capacity/storage"), Each(size));
  }
}

TEST_F(MemberMovesTest, VolumesThatCanGrowStay) {
  Install(R"({"moveMembers": true})", 3, kNetworkClass);
  Change(R"({"shards": {"storage": {"size": "20Gi"}}})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(Lines(kGivenUp), 0);
}

TEST_F(MemberMovesTest, WhatCannotWorkCostsNoVolume) {
  Install(R"({"moveMembers": true, "meta": {"replicas": 1}})");
  for (const auto& [spec, reason] :
       {std::pair(R"({"shards": {"storage": {"className": "typo"}}})", "StorageClassMissing"),
        std::pair(R"({"shards": {"storage": {"className": null, "size": "2Gi"}}})", "NoRoom"),
        std::pair(R"({"meta": {"storage": {"className": "network"}}})", "TooFewMembers")}) {
    Change(spec);
    EXPECT_EQ(Settle(), reason);
  }
  EXPECT_EQ(Lines(kGivenUp), 0);
}

TEST_F(MemberMovesTest, AFailedTrialStopsAllMovesAndIsTakenBackByARollback) {
  Install(R"({"shards": {"count": 2}})");
  BeginTrialThatFails();
  Ticks(10);
  world_.Patch(kube::kCluster, kName, {{"status", nullptr}});
  rig_.StartOperator();
  EXPECT_EQ(MostAwayIn(20), 1);
  EXPECT_EQ(Settle(), "StorageClassMissing");
  Change(R"({"moveMembers": null, "shards": {"storage": {"className": null}}})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims(kClass), Each("local"));
}

TEST_F(MemberMovesTest, ARepairUsesTheOldClassUntilTheTrialHasSucceeded) {
  Install(R"({"shards": {"count": 2}})");
  BeginTrialThatFails();
  Settle();
  LoseVolume("my-shard-2-1");
  Settle();
  EXPECT_EQ(kube::TextAt(*world_.Find(kube::kVolumeClaim, "data-my-shard-2-1"), kClass), "local");
}

TEST_F(MemberMovesTest, ARepairKeepsItsClaimOfTheOldClassWhileThatWaitsForAVolume) {
  Install(R"({"shards": {"storage": {"className": "local"}}})");
  Change(R"({"moveMembers": true, "shards": {"storage": {"className": "typo"}}})");
  Settle();
  world_.full_nodes = {"node-0", "node-1", "node-2"};
  LoseVolume("my-shard-1-1");
  Ticks(10);
  EXPECT_EQ(Lines(kGivenUp), 0);
  EXPECT_THAT(OfClaims(kClass), ElementsAre("local", "local", "local"));
}

TEST_F(MemberMovesTest, WithoutTheFieldNothingMovesAndTheConditionNamesIt) {
  Install("{}", 1);
  for (int i = 0; i < 2; ++i) world_.AddNode();
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(kube::TextAt(rig_.Condition("FaultTolerant"), "/message"),
              HasSubstr("spec.moveMembers"));
  EXPECT_EQ(Lines("the operator deletes"), 0);
}

TEST_F(MemberMovesTest, MembersSpreadOnceEnoughNodesAreFree) {
  Install(R"({"moveMembers": true, "proxy": {"replicas": 0}})", 1);
  world_.AddNode();
  Settle();
  EXPECT_EQ(Lines("the operator deletes"), 0) << "two nodes mend nothing";
  Change(R"({"proxy": {"replicas": 2}})");
  world_.AddNode();
  EXPECT_EQ(MostAwayIn(60), 1);
  EXPECT_EQ(Tolerance(), "Spread");
  EXPECT_EQ(Lines(kGivenUp), 4);
}

TEST_F(MemberMovesTest, VolumesThatNothingProvisionsStay) {
  Install(R"({"moveMembers": true})", 1);
  world_.Patch(kube::kStorageClass, kLocalClass, {{"provisioner", "kubernetes.io/no-provisioner"}});
  world_.AddNode();
  world_.AddNode();
  Settle();
  EXPECT_EQ(Lines(kGivenUp), 0);
}

TEST_F(MemberMovesTest, AMemberThatMustStayDoesNotHoldUpTheOthers) {
  Install(R"({"moveMembers": true})", 1);
  world_.Patch(kube::kVolumeClaim, "data-my-shard-1-2", {{"spec", {{"storageClassName", ""}}}});
  world_.AddNode();
  world_.AddNode();
  Ticks(100);
  EXPECT_EQ(Tolerance(), "Spread");
  EXPECT_EQ(NodeOf("my-shard-1-2"), "node-0");
}

TEST_F(MemberMovesTest, NetworkVolumesAndProxiesNeedOnlyAnEviction) {
  Install(R"({"moveMembers": true})", 1, kNetworkClass);
  for (int i = 0; i < 2; ++i) world_.AddNode();
  Settle();
  EXPECT_EQ(Tolerance(), "Spread");
  EXPECT_EQ(Lines(kGivenUp), 0);
}

TEST_F(MemberMovesTest, WithoutRoomNoMemberRestartsAndEachProxyGetsOneAttemptAnHour) {
  Install(R"({"moveMembers": true})", 1, kNetworkClass);
  world_.full_nodes = {"node-1", "node-2", "node-3"};
  for (int i = 0; i < 2; ++i) world_.AddNode();
  rig_.Wait(std::chrono::minutes(20));
  rig_.StartOperator();
  world_.AddNode();
  rig_.Wait(std::chrono::minutes(20));
  EXPECT_EQ(Lines("the operator deletes Pod my-proxy"), 2);
  rig_.Wait(std::chrono::minutes(40));
  EXPECT_EQ(Lines("the operator deletes Pod my-proxy"), 4);
  EXPECT_EQ(Lines("the operator deletes Pod my-meta") + Lines("the operator deletes Pod my-shard"),
            0);
  EXPECT_EQ(Tolerance(), "TooFewNodes");
}

}  // namespace
}  // namespace kdb::simulation
