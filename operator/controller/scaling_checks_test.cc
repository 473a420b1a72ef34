// Tests the checks that hold scaling back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/scaling_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class ScalingChecksTest : public ScalingFixture {
 protected:
  metapb::CrossSlotCount& CountCrossSlot(const std::string& command, bool atomic) {
    metapb::CrossSlotCount& count = *servers_.cross_slot.add_counts();
    count.set_command(command);
    count.set_atomic(atomic);
    count.set_count(5);
    return count;
  }
  void CountNeedingOneGroup(const std::string& command) {
    CountCrossSlot(command, true).set_needs_one_group(true);
  }
  // The operator sees a transaction, and then meta forgets it.
  void CountAndForget() {
    CountNeedingOneGroup("exec");
    Rounds(1);
    servers_.cross_slot.clear_counts();
  }
  void ExpectHeld() {
    for (int i = 0; i < 12; ++i) {
      Rounds(1);
      ASSERT_EQ(Status()["scaling"]["reason"], "CrossGroupCommands");
    }
    EXPECT_THAT(ObjectsOf(2), IsEmpty());
  }
};

TEST_F(ScalingChecksTest, CommandsThatNeedOneGroupHoldTheFirstScaleOutUntilItIsAllowed) {
  Found(1);
  CountNeedingOneGroup("exec");
  CountCrossSlot("mget", false);
  SetCount(2);
  Rounds(3);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("Progressing"), "True CrossGroupCommands");
  EXPECT_THAT(Message("Progressing"), HasSubstr("in: exec."));
  EXPECT_THAT(Message("Progressing"), HasSubstr("spec.shards.allowCrossGroup"));
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
  PatchSpec(R"({"shards": {"allowCrossGroup": true}})");
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
  EXPECT_THAT(Events(),
              ElementsAre("Warning CrossGroupCommands", "Normal ScalingOut", "Normal Scaled"));
}

TEST_F(ScalingChecksTest, OnlyCommandsThatNeedOneGroupHoldIt) {
  Found(1);
  CountCrossSlot("rename", true);
  CountNeedingOneGroup("exec with keys");
  SetCount(2);
  Rounds(1);
  EXPECT_THAT(Message("Progressing"), HasSubstr("in: exec with keys."));
  servers_.cross_slot.mutable_counts()->RemoveLast();
  Restart();
  ExpectHeld();
  Delete(kube::kConfigMap, "my-cross-group");
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
}

TEST_F(ScalingChecksTest, RecordedCommandsThatRunAcrossGroupsHoldNothing) {
  Found(1);
  CountAndForget();
  EXPECT_EQ(Get(kube::kConfigMap, "my-cross-group")["data"]["commands"], "exec\n");
  Patch(kube::kConfigMap, "my-cross-group", {{"data", {{"needOneGroup", nullptr}}}});
  SetCount(2);
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
}

TEST_F(ScalingChecksTest, AHighShareOfRoundsWarnsOnceAndHoldsNothing) {
  Found(1);
  servers_.cross_slot.set_many_atomic(true);
  CountCrossSlot("exec", true);
  Rounds(2);
  EXPECT_THAT(Events(), IsEmpty());
  SetCount(2);
  Rounds(1);
  EXPECT_THAT(Message("Progressing"), HasSubstr("Warning: many commands"));
  EXPECT_THAT(Message("Progressing"), HasSubstr("spec.shards.spread"));
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
  EXPECT_THAT(Events(),
              ElementsAre("Normal ScalingOut", "Warning ManyCrossGroupCommands", "Normal Scaled"));
}

TEST_F(ScalingChecksTest, NoRestartOrRollbackEndsTheHold) {
  Found(1);
  SetCount(2);
  CountAndForget();
  for (const char* change : {R"({"config": {"proxy": {"log-level": "info"}}})",
                             R"({"config": {"meta": {"log-level": "debug"}}})",
                             R"({"proxy": {"replicas": 0}})", R"({"proxy": {"replicas": 2}})"}) {
    SCOPED_TRACE(change);
    PatchSpec(change);
    Restart();
    ExpectHeld();
  }
  for (const char* away : {R"({"shards": {"count": 1}})", R"({"hibernate": true})"}) {
    SCOPED_TRACE(away);
    PatchSpec(away);
    Rounds(4);
    PatchSpec(R"({"shards": {"count": 2}, "hibernate": false})");
    Rounds(3);
    ExpectHeld();
  }
}

TEST_F(ScalingChecksTest, WhatMetaRemembersFromAPauseHoldsItUntilTheRecordIsDeleted) {
  Found(1);
  PatchSpec(R"({"paused": true})");
  servers_.cross_slot.add_remembered("exec with dbsize");
  Rounds(2);
  PatchSpec(R"({"paused": false, "shards": {"count": 2}})");
  ExpectHeld();
  EXPECT_THAT(Message("Progressing"), HasSubstr("in: exec with dbsize."));
  EXPECT_THAT(servers_.calls, ElementsAre("forget exec with dbsize"));
  Delete(kube::kConfigMap, "my-cross-group");
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
}

TEST_F(ScalingChecksTest, NorDoesANewKdbClusterOnTheSameVolumes) {
  Found(1);
  CountAndForget();
  EXPECT_FALSE(Get(kube::kConfigMap, "my-cross-group")["metadata"].contains("ownerReferences"));
  Delete(kube::kCluster, "my");
  CreateCluster(R"({"shards": {"count": 2}})");
  Rounds(3);
  ExpectHeld();
}

TEST_F(ScalingChecksTest, ANewImageBesideTheNewCountDoesNotHideTheCommands) {
  Found(1);
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next", "shards": {"count": 2}})");
  CountAndForget();
  ExpectHeld();
}

TEST_F(ScalingChecksTest, DeletingTheRecordEndsTheHoldOnlyIfTheCountsAreGone) {
  Found(1);
  CountNeedingOneGroup("exec");
  SetCount(2);
  Rounds(1);
  EXPECT_THAT(Message("Progressing"), HasSubstr("delete the ConfigMap my-cross-group"));
  Delete(kube::kConfigMap, "my-cross-group");
  ExpectHeld();
  servers_.cross_slot.clear_counts();
  Delete(kube::kConfigMap, "my-cross-group");
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
}

TEST_F(ScalingChecksTest, TheRecordGoesWithTheSecondGroupAndBindsNoOtherCluster) {
  Found(1);
  CountAndForget();
  Patch(kube::kConfigMap, "my-cross-group", {{"data", {{"clusterID", "earlier"}}}});
  SetCount(2);
  Converge();
  EXPECT_FALSE(Has(kube::kConfigMap, "my-cross-group"));
}

TEST_F(ScalingChecksTest, ACommandThatComesWhileTheNewGroupStartsHoldsItToo) {
  Found(1);
  SetCount(2);
  Rounds(2);
  CountNeedingOneGroup("eval");
  Rounds(2);
  EXPECT_EQ(Condition("Progressing"), "True CrossGroupCommands");
  EXPECT_THAT(servers_.calls, ElementsAre("join 2"));
}

TEST_F(ScalingChecksTest, CommandsThatCanBeCutHoldNothingOnceAllProxiesHaveReported) {
  Found(1);
  CountCrossSlot("mset", false);
  servers_.cross_slot.set_complete(false);
  SetCount(2);
  Rounds(3);
  EXPECT_THAT(Message("Progressing"), HasSubstr("proxies to report"));
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
  servers_.cross_slot.set_complete(true);
  Converge();
}

TEST_F(ScalingChecksTest, AClusterOfSeveralGroupsIsNotHeld) {
  Found(2);
  CountNeedingOneGroup("exec");
  for (int count : {3, 1}) {
    SetCount(count);
    Converge();
  }
}

TEST_F(ScalingChecksTest, AScaleInWaitsUntilTheDataFits) {
  Found(3);
  servers_.SetUsage(1, 100, 1000);
  servers_.SetUsage(2, 600, 1000);
  servers_.SetUsage(3, 500, 1000);  // half of it goes to each of the others
  SetCount(2);
  Rounds(2);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("Progressing"), "True NoRoom");
  EXPECT_THAT(Message("Progressing"), HasSubstr("group 2 to 85 %"));
  EXPECT_THAT(servers_.calls, IsEmpty());
  servers_.SetUsage(2, 600, 1100);
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
}

TEST_F(ScalingChecksTest, AScaleInNeedsRecentReportsOfBothSides) {
  Found(2);
  SetCount(1);
  for (uint64_t gid : {1, 2}) {
    servers_.usage[gid].set_age_ms(60'000);
    Rounds(1);
    EXPECT_THAT(Message("Progressing"), HasSubstr(fmt::format("group {} to report", gid)));
    servers_.usage[gid].set_age_ms(0);
  }
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(ScalingChecksTest, AFullDiskDoesNotStopAScaleOut) {
  Found(1);
  servers_.SetUsage(1, 990, 1000);
  Patch(kube::kPod, "my-shard-1-1", {{"status", {{"conditions", nullptr}}}});
  SetCount(2);
  Rounds(4);
  EXPECT_THAT(servers_.calls, ElementsAre("join 2", "groups 1,2"));
}

TEST_F(ScalingChecksTest, ANewGroupGetsSlotsOnlyWhenItIsReadyAndReadyDoesNotWaitForIt) {
  Found(1);
  SetCount(2);
  Rounds(1);
  Patch(kube::kPod, "my-shard-2-1", {{"status", {{"conditions", nullptr}}}});
  Rounds(3);
  EXPECT_THAT(servers_.calls, ElementsAre("join 2"));
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(Message("Progressing"), HasSubstr("my-shard-2-1"));
}

TEST_F(ScalingChecksTest, ANewImageComesBeforeANewCount) {
  Found(1);
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next", "shards": {"count": 2}})");
  old_proxies_ = 1;
  Rounds(12);
  EXPECT_THAT(servers_.calls, ElementsAre("cordon 1 1", "cordon 0 1"));
  EXPECT_THAT(ObjectsOf(2), IsEmpty());
  EXPECT_EQ(Message("Progressing"), "waiting for my-proxy to restart");
  old_proxies_ = 0;
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
}

TEST_F(ScalingChecksTest, AScaleInWaitsForRestartsFromTheFirstPassOn) {
  Found(2);
  PatchSpec(R"({"config": {"kv": {"log-level": "debug"}}, "shards": {"count": 1}})");
  Converge();
  EXPECT_THAT(servers_.calls, ElementsAre("cordon 1 1", "cordon 2 1", "groups 1"));
}

TEST_F(ScalingChecksTest, ScalingWaitsForTheFloor) {
  servers_.StartBelowFloor();
  Found(2);
  for (const int count : {1, 3}) {
    SetCount(count);
    Rounds(2);
    EXPECT_EQ(Condition("Progressing"), "True UpgradeNeeded");
  }
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(ObjectsOf(3), IsEmpty());
  servers_.meta_level = shard::kFloor.meta;
  Converge();
  EXPECT_EQ(SlotsByGroup().size(), 3);
}

TEST_F(ScalingChecksTest, ARefusalOfMetaShowsAndTheCallIsRepeated) {
  Found(2);
  servers_.set_groups = absl::FailedPreconditionError("group 1 has no leader");
  SetCount(1);
  Rounds(2);
  EXPECT_EQ(Message("Progressing"), "group 1 has no leader");
  servers_.set_groups = absl::OkStatus();
  Converge();
}

TEST_F(ScalingChecksTest, AnotherClustersVolumeIsNeitherJoinedNorDeleted) {
  Found(1);
  SetCount(2);
  Rounds(1);
  servers_.servers.at("my-shard-2-0.my-shard-2.shop.svc:8088").set_cluster_id("other");
  for (int count : {2, 1}) {
    SetCount(count);
    Rounds(3);
    EXPECT_EQ(Condition("Progressing"), "True ForeignVolumes");
  }
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(ObjectsOf(2), Not(IsEmpty()));
}

}  // namespace
}  // namespace kdb::controller
