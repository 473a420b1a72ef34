// Clusters whose data is below the floor, and the steps that take them to this release.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "operator/controller/upgrade_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class FloorTest : public UpgradeFixture {
 protected:
  // The operator creates no cluster with such a tag, so the tag comes later.
  void RunOldRelease() {
    StartWith("old:stable", kBelowFloor.meta);
    SetImage(kOld);
    Converge();
    servers_.upgrade.emplace().set_state(metapb::UpgradeStatus::FINALIZED);
    Rounds(1);
    api_.deletions.clear();
    servers_.calls.clear();
  }
  void RunUnfinalized() {
    Report(metapb::UpgradeStatus::MANUAL, "finalize-after is never", shard::kFloor);
    StartWith(kPrevious, kBelowFloor.meta);
  }
  void FinalizeToFloor() {
    servers_.meta_level = shard::kFloor.meta;
    Report(metapb::UpgradeStatus::FINALIZED, "", shard::kFloor);
  }
  std::string ImageOf(const std::string& pod) {
    return kube::TextAt(Get(kube::kPod, pod), "/spec/containers/0/image");
  }
  static auto NamesTheSteps() {
    return AllOf(HasSubstr("set spec.image to release 0.10.0"),
                 HasSubstr("exec my-meta-0 -- kdbctl upgrade finalize"),
                 HasSubstr("spec.hibernate"));
  }
};

TEST_F(FloorTest, AnOldClusterServesOnAndTheStatusNamesTheSteps) {
  RunOldRelease();
  const auto pods = PodUids();
  Restart();
  Rounds(3);
  EXPECT_EQ(PodUids(), pods);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(Message("Ready"), NamesTheSteps());
  EXPECT_THAT(Shown("message").dump(), NamesTheSteps());
  EXPECT_EQ(Shown("finalized"), false);
  EXPECT_EQ(Shown("waitsFor"), "OldServer");
  EXPECT_FALSE(Status().contains("featureVersion"));
}

TEST_F(FloorTest, TheWarningComesOnce) {
  RunUnfinalized();
  Rounds(5);
  EXPECT_THAT(Events(), Contains("Warning UpgradeNeeded").Times(1));
}

TEST_F(FloorTest, AnOldClusterGoesThroughThePreviousRelease) {
  RunOldRelease();
  SetImage(kPrevious);
  Converge();
  EXPECT_THAT(Images(), ElementsAre(kPrevious));
  Report(metapb::UpgradeStatus::DELAY, "finalize-after has not passed yet", shard::kFloor);
  Rounds(1);
  EXPECT_EQ(Shown("waitsFor"), "Delay");
  EXPECT_TRUE(Shown("finalizesAt").is_string());
  FinalizeToFloor();
  Rounds(1);
  EXPECT_EQ(Shown("finalized"), true);
  EXPECT_EQ(Status()["featureVersion"], 15);
  EXPECT_THAT(Message("Ready"), Not(HasSubstr("finalize")));
  EXPECT_THAT(Events(), Contains("Normal UpgradeFinalized").Times(1));
  SetImage(kNew);
  Converge();
  EXPECT_THAT(Images(), ElementsAre(kNew));
}

TEST_F(FloorTest, AnOldClusterDoesNotGetThisReleaseEvenWhileMetaIsSilent) {
  RunOldRelease();
  const auto pods = PodUids();
  SetImage(kNew);
  Rounds(3);
  EXPECT_EQ(Condition("Stalled"), "True UpgradeNeeded");
  EXPECT_EQ(Condition("Available"), "True Serving");
  EXPECT_THAT(Message("Stalled"), AllOf(HasSubstr(kOld), HasSubstr(kNew), NamesTheSteps()));
  servers_.meta = absl::UnavailableError("no answer");
  Restart();
  Rounds(3);
  EXPECT_THAT(Images(), ElementsAre(kOld));
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(FloorTest, AnUnfinalizedClusterGetsThisReleaseAfterItsFinalization) {
  RunUnfinalized();
  SetImage(kNew);
  Rounds(3);
  EXPECT_EQ(Condition("Stalled"), "True UpgradeNeeded");
  EXPECT_EQ(Shown("waitsFor"), "Manual");
  EXPECT_THAT(Images(), ElementsAre(kPrevious));
  FinalizeToFloor();
  Converge();
  EXPECT_THAT(Images(), ElementsAre(kNew));
}

TEST_F(FloorTest, AnUnfinalizedClusterCanStillGoBack) {
  RunUnfinalized();
  SetImage(kOld);
  Converge();
  EXPECT_THAT(Images(), ElementsAre(kOld));
}

TEST_F(FloorTest, ThisReleaseUnderAnotherTagTakesOneMemberAndNoProxy) {
  RunOldRelease();
  SetImage("new:latest");
  Rounds(5);
  PassAfter(std::chrono::minutes(15));
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-0 evict"));
  EXPECT_EQ(ImageOf("my-proxy-0"), kOld);
  EXPECT_THAT(Message("Stalled"), NamesTheSteps());
  SetImage("previous:latest");
  Converge();
  EXPECT_THAT(Images(), ElementsAre("previous:latest"));
}

TEST_F(FloorTest, OneRaisedGroupDoesNotReleaseTheProxies) {
  RunOldRelease();
  SetImage("new:latest");
  Rounds(5);
  ServerIn("my-shard-1-0").set_apply_level(shard::kFloor.groups);
  Rounds(5);
  EXPECT_EQ(Status()["featureVersion"], 15);
  EXPECT_EQ(ImageOf("my-proxy-0"), kOld);
}

TEST_F(FloorTest, AUsersOwnVersionNumbersAreNotRefused) {
  StartWith("old:2.0.0", kBelowFloor.meta);
  SetImage("previous:3.0.0");
  Converge();
  EXPECT_THAT(Images(), ElementsAre("previous:3.0.0"));
}

TEST_F(FloorTest, AHibernatedOldClusterWakesWithThisRelease) {
  RunOldRelease();
  PatchSpec(R"({"hibernate": true})");
  Rounds(5);
  ASSERT_THAT(api_.NamesOf(kube::kPod), IsEmpty());
  // The previous operator has left these fields.
  const Json recorded{{"status", {{"featureVersion", 14}, {"workingImage", kOld}}}};
  ASSERT_TRUE(api_.PatchStatus(kube::kCluster, "shop", "my", recorded).ok());
  Restart();
  PatchSpec(Json{{"hibernate", false}, {"image", kNew}}.dump());
  for (int i = 0; i < 3; ++i) {
    Rounds(1);
    EXPECT_THAT(Images(), ElementsAre(kNew));
    EXPECT_FALSE(Status().contains("upgrade"));
  }
  servers_.meta_level = shard::kFloor.meta;
  Report(metapb::UpgradeStatus::MANUAL);
  Converge();
  EXPECT_EQ(Shown("rollbackTo"), "0.10.0");
  SetImage(kOld);
  Rounds(2);
  EXPECT_EQ(Condition("Stalled"), "True ImageTooOld");
  EXPECT_THAT(Images(), ElementsAre(kNew));
}

TEST_F(FloorTest, HibernationEndsTheRefusalOfThisRelease) {
  RunOldRelease();
  PatchSpec(Json{{"hibernate", true}, {"image", kNew}}.dump());
  Rounds(6);
  EXPECT_EQ(Condition("Ready"), "True Hibernated");
  PatchSpec(R"({"hibernate": false})");
  Rounds(3);
  EXPECT_THAT(Images(), ElementsAre(kNew));
  EXPECT_EQ(Condition("Ready"), "True Healthy");
}

TEST_F(FloorTest, RepairsAndBackupsGoOnWithTheOldImage) {
  RunOldRelease();
  SetImage(kNew);
  PatchSpec(R"({"backup": {"store": {"url": "s3://b/p"}}})");
  Delete(kube::kVolumeClaim, "data-my-shard-1-1");
  Delete(kube::kPod, "my-shard-1-1");
  Rounds(5);
  EXPECT_THAT(servers_.calls, Contains(HasSubstr("replace 1 2")));
  EXPECT_THAT(api_.NamesOf(kube::kCronJob), Not(IsEmpty()));
  EXPECT_TRUE(Has(kube::kDeployment, "my-archive"));
  EXPECT_THAT(Images(), ElementsAre(kOld));
}

TEST_F(FloorTest, UsersAndADemotionWaitForTheFloor) {
  RunUnfinalized();
  const Json user{{"metadata", {{"name", "app"}, {"namespace", "shop"}}},
                  {"spec", {{"cluster", "my"}, {"rules", "+get ~*"}}}};
  ASSERT_TRUE(api_.Create(kube::kUser, user).ok());
  PatchSpec(Json{{"demote", {{"clusterID", Status()["clusterID"]}, {"successor", "b"}}}}.dump());
  Rounds(4);
  const Json refused = Get(kube::kUser, "app");
  EXPECT_EQ(kube::TextAt(kube::ConditionOf(refused, "Ready"), "/reason"), "UpgradeNeeded");
  EXPECT_EQ(Condition("Demoted"), "False UpgradeNeeded");
  EXPECT_THAT(servers_.calls, IsEmpty());
  FinalizeToFloor();
  PassAfter(std::chrono::minutes(1));
  EXPECT_THAT(servers_.calls, ElementsAre("demote b", "setuser app"));
}

TEST_F(FloorTest, NoClusterIsCreatedWithAnOldImage) {
  CreateCluster(Json{{"image", kOld}}.dump());
  Rounds(3);
  EXPECT_EQ(Condition("Stalled"), "True ImageTooOld");
  EXPECT_THAT(Message("Stalled"), HasSubstr("release 0.10.0 or later"));
  EXPECT_THAT(Images(), IsEmpty());
  PatchSpec(Json{{"image", kNew}, {"tls", {{"cluster", false}, {"clients", "Disabled"}}}}.dump());
  Converge();
}

TEST_F(FloorTest, ANewClusterRaisesNoAlarmBeforeMetaRises) {
  servers_.meta_level = 0;
  CreateCluster(Json{{"image", kPrevious}, {"tls", {{"cluster", false}}}}.dump());
  for (int i = 0; i < 10 && servers_.catalog.slots().empty(); ++i) {
    Rounds(1);
    EXPECT_FALSE(Status().contains("upgrade"));
  }
  ASSERT_FALSE(servers_.catalog.slots().empty());
  servers_.meta_level = shard::kFloor.meta;
  Converge();
  for (const std::string& name : api_.NamesOf(kube::kEvent)) {
    EXPECT_NE(Get(kube::kEvent, name)["reason"], "UpgradeNeeded");
  }
}

}  // namespace
}  // namespace kdb::controller
