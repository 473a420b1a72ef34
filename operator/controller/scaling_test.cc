// spec.shards.count goes up and down.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/scaling_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::IsSupersetOf;
using ::testing::Not;
using ::testing::SizeIs;

class ScalingTest : public ScalingFixture {};

TEST_F(ScalingTest, NewGroupsJoinAndGetEvenSharesWhileNoPodRestarts) {
  Found(1);
  const auto pods = PodUids();
  SetCount(3);
  Converge();
  EXPECT_THAT(servers_.calls, ElementsAre("join 2", "join 3", "groups 1,2,3"));
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 342}, {2, 341}, {3, 341}}));
  EXPECT_THAT(ObjectsOf(3), SizeIs(kObjectsOfAGroup));
  EXPECT_THAT(PodUids(), IsSupersetOf(pods));
  EXPECT_EQ(Get(kube::kDeployment, "my-proxy")["metadata"]["generation"], 1);
  EXPECT_THAT(Events(), ElementsAre("Normal ScalingOut", "Normal Scaled"));  // Ready never changed
  EXPECT_FALSE(Status().contains("scaling"));
}

TEST_F(ScalingTest, OnlyTheStepFromOneGroupPointsToTheShardingGuide) {
  const auto pointers = [this] {
    int count = 0;
    for (const std::string& name : api_.NamesOf(kube::kEvent)) {
      const std::string message = Get(kube::kEvent, name)["message"];
      count += message.find("docs/sharding.md") != std::string::npos;
    }
    return count;
  };
  Found(1);
  EXPECT_EQ(pointers(), 0);
  for (const int groups : {2, 3}) {
    SetCount(groups);
    Converge();
    EXPECT_EQ(pointers(), 1) << groups;
  }
}

TEST_F(ScalingTest, TheHighestIdsLeaveAndAllTheirObjectsGo) {
  Found(3);
  SetCount(1);
  Converge();
  EXPECT_THAT(servers_.calls, ElementsAre("groups 1"));
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1024}}));
  EXPECT_THAT(ObjectsOf(1), SizeIs(kObjectsOfAGroup));
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
  EXPECT_THAT(ObjectsOf(3), IsEmpty());
  EXPECT_THAT(Events(), ElementsAre("Normal ScalingIn", "Normal Scaled"));
  const int writes = api_.writes;
  Rounds(2);
  EXPECT_EQ(api_.writes, writes);
}

TEST_F(ScalingTest, AnIdIsNeverUsedAgain) {
  Found(2);
  for (int count : {1, 2}) {
    SetCount(count);
    Converge();
  }
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {3, 512}}));
}

TEST_F(ScalingTest, TheStatusShowsProgressAndWhatAMoveWaitsFor) {
  Found(2);
  SetCount(1);
  Rounds(1);
  meta_.Step();
  meta_.Step();
  servers_.progress.set_wait(metapb::MoveProgress::TARGET);
  servers_.progress.set_waits_for("a leader of group 1");
  Rounds(1);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("Progressing"), "True ScalingIn");
  EXPECT_THAT(Message("Progressing"), HasSubstr("312 slots left"));
  EXPECT_THAT(Message("Progressing"), HasSubstr("waits for a leader of group 1"));
  EXPECT_EQ(Status()["scaling"]["summary"], "ScalingIn: 312 slots left");
  EXPECT_EQ(Status()["groups"][1]["state"], "Joined");
  EXPECT_EQ(Status()["groups"][2]["state"], "Leaving");
}

TEST_F(ScalingTest, ProgressIsWrittenEveryFiveSecondsButTroubleAtOnce) {
  Found(2);
  SetCount(1);
  Rounds(1);
  meta_.Step();
  Rounds(1);
  meta_.Step();
  clock_.now += std::chrono::seconds(4);
  Pass();
  EXPECT_EQ(Status()["scaling"]["slotsLeft"], 512);
  clock_.now += std::chrono::seconds(1);
  Pass();
  EXPECT_EQ(Status()["scaling"]["slotsLeft"], 312);
  servers_.servers.erase("my-shard-2-1.my-shard-2.shop.svc:8088");
  Pass();
  EXPECT_EQ(Condition("Ready"), "False MembersUnavailable");
}

TEST_F(ScalingTest, ALeavingGroupIsTakenBackBeforeANewOneIsMade) {
  Found(3);
  SetCount(1);
  Rounds(1);
  meta_.Step();
  meta_.Step();
  SetCount(2);
  Converge();
  EXPECT_THAT(servers_.calls, ElementsAre("groups 1", "groups 1,2"));
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
}

TEST_F(ScalingTest, ALeavingGroupStopsDrainingWhileANewOneWaitsForItsPods) {
  Found(2);
  SetCount(1);
  Rounds(1);
  unschedulable_ = {"my-shard-3"};
  SetCount(3);
  Rounds(3);
  EXPECT_THAT(servers_.calls, ElementsAre("groups 1", "groups 1,2"));
}

TEST_F(ScalingTest, AGroupThatNeverJoinedIsLeftOutFirstAndRetired) {
  Found(1);
  unschedulable_ = {"my-shard-2"};
  SetCount(3);
  Rounds(3);
  EXPECT_THAT(servers_.calls, ElementsAre("join 3"));
  EXPECT_EQ(Status()["groups"][3], Json({{"gid", 2}, {"state", "Joining"}}));
  SetCount(2);
  Converge();
  EXPECT_THAT(servers_.calls, ElementsAre("join 3", "groups 1,3", "leave 2"));
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
}

TEST_F(ScalingTest, AGroupThatJoinedAndGotNoSlotsLeavesToo) {
  Found(1);
  SetCount(2);
  Rounds(2);
  ASSERT_THAT(servers_.calls, ElementsAre("join 2"));
  SetCount(1);
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1024}}));
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
}

TEST_F(ScalingTest, ClaimsGoOnlyAfterTheStatefulSetAndItsPods) {
  Found(2);
  SetCount(1);
  Rounds(1);
  for (int i = 0; i < 5; ++i) meta_.Step();
  ASSERT_TRUE(meta_.IsRetired(2));
  Pass();
  EXPECT_THAT(ObjectsOf(2), Not(Contains("statefulsets/my-shard-2")));
  EXPECT_THAT(ObjectsOf(2), SizeIs(kObjectsOfAGroup - 1));
  Pass();
  EXPECT_THAT(ObjectsOf(2), SizeIs(kObjectsOfAGroup - 4));
  Pass();
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
}

// A follower of meta may answer from a catalog that is older than the group.
TEST_F(ScalingTest, AGroupThatAnOldCatalogLacksIsLeftAlone) {
  Found(1);
  const catalog::Catalog old = servers_.catalog;
  SetCount(2);
  Converge();
  servers_.calls.clear();
  servers_.catalog = old;
  servers_.meta_leader = absl::UnavailableError("no leader");
  for (int count : {2, 1}) {
    SetCount(count);
    Rounds(3);
    EXPECT_THAT(ObjectsOf(2), SizeIs(kObjectsOfAGroup));
    EXPECT_THAT(servers_.calls, IsEmpty());
  }
}

TEST_F(ScalingTest, WithoutMetaNoGroupIsMadeOrDeletedAndScalingDoesNotCountAsOver) {
  Found(2);
  SetCount(1);
  Rounds(1);
  servers_.meta = absl::UnavailableError("no quorum");
  for (int count : {1, 3}) {
    SetCount(count);
    Rounds(2);
    EXPECT_THAT(api_.NamesOf(kube::kStatefulSet),
                ElementsAre("my-meta", "my-shard-1", "my-shard-2"));
    EXPECT_EQ(Status()["scaling"]["reason"], "ScalingIn");
  }
}

TEST_F(ScalingTest, KeptVolumesComeBackUnderTheirIds) {
  Found(2);
  for (int count : {1, 2}) {
    SetCount(count);
    Converge();
  }
  ASSERT_TRUE(api_.Delete(kube::kCluster, "shop", "my", {}).ok());
  Pass();
  for (const kube::Kind& kind : {kube::kStatefulSet, kube::kService, kube::kDisruptionBudget}) {
    for (const std::string& name : api_.NamesOf(kind)) {
      ASSERT_TRUE(api_.Delete(kind, "shop", name, {}).ok());
    }
  }
  RunPods();
  servers_.calls.clear();
  CreateCluster(R"({"shards": {"count": 2}})");
  Converge();
  EXPECT_THAT(api_.NamesOf(kube::kStatefulSet), ElementsAre("my-meta", "my-shard-1", "my-shard-3"));
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(ScalingTest, ACountThatIsLoweredBeforeTheFoundingTakesEffect) {
  unschedulable_ = {"my-shard-3"};
  CreateCluster(R"({"shards": {"count": 3}})");
  Rounds(3);
  EXPECT_EQ(Condition("Ready"), "False Unschedulable");
  SetCount(2);
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
  EXPECT_THAT(ObjectsOf(3), IsEmpty());
}

TEST_F(ScalingTest, ANewOperatorRestartsNoPodAndMovesNoSlot) {
  servers_.StartBelowFloor();
  Found(2);
  meta_.Give(1, {1000, 1001});
  const auto pods = PodUids();
  for (uint32_t level : {shard::kFloor.meta - 1, shard::kFloor.meta}) {
    servers_.meta_level = level;
    Restart();
    Rounds(3);
    EXPECT_EQ(Condition("Progressing"), "False Done");
  }
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(ScalingTest, MovesByHandShowAndStay) {
  Found(1);
  SetCount(2);
  Converge();
  servers_.calls.clear();
  catalog::Move& move = *servers_.catalog.add_moves();
  move.set_to(2);
  move.add_slots(7);
  Rounds(2);
  EXPECT_EQ(Condition("Progressing"), "True MovingSlots");
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 511}, {2, 513}}));
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(Events(), ElementsAre("Normal ScalingOut", "Normal Scaled"));
}

TEST_F(ScalingTest, AScaleInWhoseMovesWereCancelledStartsAgain) {
  Found(2);
  SetCount(1);
  Rounds(1);
  meta_.Step();
  servers_.catalog.clear_moves();
  Converge();
  EXPECT_THAT(servers_.calls, ElementsAre("groups 1", "groups 1"));
}

TEST_F(ScalingTest, AGroupOnServersElsewhereGetsNoPods) {
  Found(1);
  servers_.Start("elsewhere:8088", "other");
  servers_.Born(7, {"elsewhere:8088"}, servers_.catalog.add_groups());
  Rounds(3);
  EXPECT_THAT(ObjectsOf(7), IsEmpty());
  EXPECT_THAT(servers_.calls, IsEmpty());
}

// Every operator dies after this many changes, of Kubernetes or of meta.
class DyingOperatorTest : public ScalingFixture, public ::testing::WithParamInterface<int> {
 protected:
  void OneLife() {
    int left = GetParam();
    api_.may_write = servers_.may_write = [&left] { return left-- > 0; };
    const std::vector<std::string> claims = api_.NamesOf(kube::kVolumeClaim);
    Restart();
    Pass();
    api_.may_write = servers_.may_write = [] { return true; };
    for (const std::string& claim : claims) {
      if (api_.Get(kube::kVolumeClaim, "shop", claim).ok()) continue;
      EXPECT_TRUE(meta_.IsRetired(std::stoi(claim.substr(sizeof("data-my-shard"))))) << claim;
    }
    RunPods();
    meta_.Step();
  }
  void Reach(int count) {
    SetCount(count);
    for (int i = 0; i < 100; ++i) {
      OneLife();
      const bool seen =
          Status()["observedGeneration"] == Get(kube::kCluster, "my")["metadata"]["generation"];
      if (seen && Condition("Progressing") == "False Done") return;
    }
    FAIL() << Condition("Progressing") << ": " << Message("Progressing");
  }
};

TEST_P(DyingOperatorTest, TheNextOneGoesOn) {
  Found(1);
  for (int count : {3, 2, 1, 2}) Reach(count);
  EXPECT_THAT(servers_.calls, ElementsAre("join 2", "join 3", "groups 1,2,3", "groups 1,2",
                                          "groups 1", "join 4", "groups 1,4"));
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {4, 512}}));
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
  EXPECT_THAT(ObjectsOf(3), IsEmpty());
}

TEST_P(DyingOperatorTest, ACountThatIsSetBackMidwayLeavesNothingBehind) {
  Found(1);
  for (int lives = 1; lives <= 8; ++lives) {
    SetCount(2);
    for (int i = 0; i < lives; ++i) OneLife();
    Reach(1);
    EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1024}})) << lives;
    EXPECT_THAT(api_.NamesOf(kube::kService),
                ElementsAre("my-meta", "my-proxies", "my-proxy", "my-shard-1", "my-shards"));
    EXPECT_THAT(api_.NamesOf(kube::kVolumeClaim), SizeIs(6));
  }
}

INSTANTIATE_TEST_SUITE_P(After, DyingOperatorTest, ::testing::Values(1, 2, 3));

}  // namespace
}  // namespace kdb::controller
