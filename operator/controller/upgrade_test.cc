// Upgrades from the previous release, and rollbacks before and after finalization.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "operator/controller/upgrade_fixture_test.h"
#include "operator/tasks/images.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::controller {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class UpgradeTest : public UpgradeFixture {
 protected:
  UpgradeTest() {
    Report(metapb::UpgradeStatus::FINALIZED, "", shard::kFloor);
    StartWith(kPrevious, shard::kFloor.meta);
  }

  void Upgrade(const std::string& image = kNew) {
    SetImage(image);
    Converge();
    Report(metapb::UpgradeStatus::MANUAL, "finalize-after is never");
    Rounds(1);
    api_.deletions.clear();
  }
  void Finalize() {
    servers_.meta_level = shard::kFinalized.meta;
    Report(metapb::UpgradeStatus::FINALIZED);
  }
  void UpgradeForGood() {
    Upgrade();
    Finalize();
    Rounds(1);
  }
  void ExpectImageKept() {
    EXPECT_EQ(Condition("Stalled"), "True ImageTooOld");
    EXPECT_THAT(Images(), ElementsAre(kNew));
  }
};

TEST(ImageTagTest, OnlyAVersionInTheTagNamesARelease) {
  for (const char* image :
       {"eraftkdb/eraftkdb:0.8.0", "kdb:v0.8.0", "kdb:0.8.0-minimal", "kdb:0.8", "kdb:0.8-minimal",
        "kdb:0.1.0", "example.com:5000/kdb:0.8.11@sha256:ab"}) {
    EXPECT_TRUE(tasks::IsTaggedBefore(image, "0.9.0")) << image;
    EXPECT_FALSE(tasks::IsTaggedSince(image, "0.9.0")) << image;
  }
  for (const char* image : {"kdb:0.9.0", "kdb:v0.9.0-rc.1", "kdb:0.10.0", "kdb:1.0.0"}) {
    EXPECT_FALSE(tasks::IsTaggedBefore(image, "0.9.0")) << image;
    EXPECT_TRUE(tasks::IsTaggedSince(image, "0.9.0")) << image;
  }
  for (const char* image :
       {"kdb:latest", "kdb", "kdb:", "kdb:0", "example.com:5000/kdb", "kdb@sha256:08"}) {
    EXPECT_FALSE(tasks::IsTaggedBefore(image, "0.9.0")) << image;
    EXPECT_FALSE(tasks::IsTaggedSince(image, "0.9.0")) << image;
  }
}

TEST_F(UpgradeTest, TheStatusShowsAnUpgradeFromItsFirstServer) {
  EXPECT_EQ(Shown("finalized"), true);
  EXPECT_EQ(Status()["featureVersion"], 15);
  SetImage(kNew);
  Rounds(3);
  EXPECT_EQ(Shown("waitsFor"), "OldServer");
  EXPECT_EQ(Shown("rollbackPossible"), true);
}

TEST_F(UpgradeTest, ANewOperatorAloneBeginsNoUpgrade) {
  Restart();
  Rounds(1);
  const Json finalized = Json::parse(R"({"finalized": true, "rollbackPossible": false,
      "message": "the data needs release 0.10.0 or later"})");
  EXPECT_EQ(Status()["upgrade"], finalized);
  PatchSpec(R"({"hibernate": true})");
  Rounds(5);
  EXPECT_EQ(Status()["upgrade"], finalized);
}

TEST_F(UpgradeTest, AnUpgradeOfThePreviousReleaseGoesBackOnlyToThatRelease) {
  SetImage(kNew);
  Rounds(3);
  EXPECT_EQ(Shown("waitsFor"), "OldServer");
  Upgrade();
  EXPECT_EQ(Status()["featureVersion"], 15);
  EXPECT_EQ(Shown("rollbackTo"), "0.10.0");
  SetImage(kOld);
  Rounds(2);
  ExpectImageKept();
  SetImage(kPrevious);
  Converge();
  Report(metapb::UpgradeStatus::FINALIZED, "", shard::kFloor);
  Rounds(1);
  EXPECT_THAT(Images(), ElementsAre(kPrevious));
  EXPECT_EQ(Shown("finalized"), true);
  EXPECT_THAT(Events(), Contains("Normal UpgradeFinalized").Times(0));
}

TEST_F(UpgradeTest, ANewImageThatFailsToStartCanBeRolledBack) {
  on_start_ = [this](Json& pod) {
    CrashServer(pod);
    servers_.servers.erase(AddressOf(kube::NameOf(pod)));
  };
  SetImage(kNew);
  Rounds(5);
  EXPECT_EQ(Shown("waitsFor"), "ServerDown");
  EXPECT_EQ(Shown("rollbackTo"), "0.10.0");
}

TEST_F(UpgradeTest, HibernationDoesNotEndAnUpgradeOfThePreviousRelease) {
  Upgrade();
  PatchSpec(R"({"hibernate": true})");
  Rounds(5);
  EXPECT_EQ(Shown("finalized"), false);
  EXPECT_EQ(Shown("waitsFor"), "Checking");
}

TEST_F(UpgradeTest, ThePreviousReleaseIsRefusedAfterFinalization) {
  UpgradeForGood();
  SetImage(kPrevious);
  Rounds(2);
  ExpectImageKept();
}

TEST_F(UpgradeTest, ReadyDoesNotWaitForFinalization) {
  Upgrade();
  PassAfter(std::chrono::hours(2));
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("Progressing"), "False Done");
  EXPECT_EQ(Shown("waitsFor"), "Manual");
  EXPECT_THAT(Shown("message").dump(), HasSubstr("exec my-meta-0 -- kdbctl upgrade finalize"));
  Finalize();
  Rounds(2);
  EXPECT_EQ(Status()["upgrade"], Json::parse(R"({"finalized": true, "rollbackPossible": false,
      "message": "the data needs release 0.11.0 or later"})"));
  EXPECT_EQ(Status()["featureVersion"], 16);
  EXPECT_THAT(Events(), Contains("Normal UpgradeFinalized").Times(1));
}

TEST_F(UpgradeTest, TheCountdownCausesNoWriteUntilItStartsAgain) {
  Upgrade();
  Report(metapb::UpgradeStatus::DELAY);
  const auto pass_with = [&](uint64_t left_ms) {
    servers_.upgrade->set_left_ms(left_ms);
    PassAfter(std::chrono::seconds(15));
  };
  pass_with(3'600'000);
  EXPECT_EQ(Shown("finalizesAt"), Timestamp(clock_.WallMillis() + 3'600'000));
  const auto writes = api_.writes;
  for (const uint64_t left_ms : {3'583'000, 3'571'500, 3'555'000}) pass_with(left_ms);
  EXPECT_EQ(api_.writes, writes);
  pass_with(3'600'000);
  EXPECT_EQ(Shown("finalizesAt"), Timestamp(clock_.WallMillis() + 3'600'000));
}

TEST_F(UpgradeTest, NoRollbackIsPromisedWithoutMetasLeader) {
  Upgrade();
  servers_.meta_leader = absl::UnavailableError("no leader");
  Rounds(1);
  EXPECT_EQ(Shown("waitsFor"), "Checking");
  EXPECT_TRUE(Shown("rollbackPossible").is_null());
}

TEST_F(UpgradeTest, ARollbackBeforeFinalizationReachesAllPods) {
  Upgrade();
  SetImage(kPrevious);
  Report(metapb::UpgradeStatus::FINALIZED, "", shard::kFloor);
  Converge();
  EXPECT_THAT(Images(), ElementsAre(kPrevious));
  EXPECT_EQ(Shown("finalized"), true);
  EXPECT_EQ(Status()["workingImage"], kPrevious);
}

TEST_F(UpgradeTest, ARollbackBeyondTheDatasReleaseIsRefused) {
  Upgrade();
  SetImage(kOld);
  Rounds(2);
  ExpectImageKept();
  EXPECT_THAT(Message("Stalled"), HasSubstr("release 0.10.0 or later"));
}

TEST_F(UpgradeTest, ARollbackAfterFinalizationRestartsNothing) {
  UpgradeForGood();
  const auto pods = PodUids();
  SetImage(kPrevious);
  Rounds(3);
  ExpectImageKept();
  EXPECT_EQ(Condition("Available"), "True Serving");
  EXPECT_THAT(Message("Stalled"),
              AllOf(HasSubstr(kPrevious), HasSubstr(kNew), HasSubstr("release 0.11.0 or later")));
  SetImage(kNew);
  Converge();
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(UpgradeTest, NewGroupsAndBackupsGetTheWorkingImage) {
  UpgradeForGood();
  SetImage(kPrevious);
  PatchSpec(R"({"shards": {"count": 2}, "backup": {"store": {"url": "s3://b/p"}}})");
  const Json request{{"metadata", {{"name", "now"}, {"namespace", "shop"}}},
                     {"spec", {{"cluster", "my"}}}};
  ASSERT_TRUE(api_.Create(kube::kBackup, request).ok());
  Rounds(5);
  EXPECT_TRUE(Has(kube::kPod, "my-shard-2-0"));
  EXPECT_FALSE(api_.NamesOf(kube::kCronJob).empty());
  EXPECT_FALSE(api_.NamesOf(kube::kJob).empty());
  ExpectImageKept();
}

TEST_F(UpgradeTest, ANewOperatorWakesAClusterWithTheWorkingImage) {
  UpgradeForGood();
  PatchSpec(R"({"hibernate": true})");
  Rounds(5);
  ASSERT_THAT(api_.NamesOf(kube::kPod), IsEmpty());
  EXPECT_EQ(Shown("rollbackPossible"), false);
  Restart();
  SetImage(kPrevious);
  PatchSpec(R"({"hibernate": false})");
  Rounds(1);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AFollowersOldCatalogDoesNotLowerTheVersion) {
  UpgradeForGood();
  servers_.meta_level = shard::kFloor.meta;
  servers_.meta_leader = absl::UnavailableError("no leader");
  SetImage(kPrevious);
  Rounds(2);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AShardGroupShowsTheFinalizationWhileMetaIsDown) {
  Upgrade();
  servers_.meta = absl::UnavailableError("no answer");
  ServerIn("my-shard-1-0").set_apply_level(shard::kFinalized.groups);
  SetImage(kPrevious);
  Rounds(2);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AFinalizationThatOvertakesARollbackBringsTheImageBack) {
  Upgrade();
  SetImage(kPrevious);
  Pass();
  ASSERT_EQ(api_.deletions.size(), 1);
  Finalize();
  RunPods();
  Restart();
  Rounds(5);
  ExpectImageKept();
  EXPECT_EQ(api_.deletions.size(), 2);
  EXPECT_EQ(Status()["members"], "6/6");
}

TEST_F(UpgradeTest, ThePodsNameTheImageIfTheStatusIsLostToo) {
  Upgrade();
  SetImage(kPrevious);
  Rounds(1);
  Finalize();
  const Json lost = Json::parse(R"({"status": {"workingImage": null, "featureVersion": null}})");
  ASSERT_TRUE(api_.PatchStatus(kube::kCluster, "shop", "my", lost).ok());
  Rounds(3);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AnOldImageUnderAnotherTagStopsOneMemberAndIsNeverKept) {
  UpgradeForGood();
  SetImage("previous:stable");
  Rounds(10);
  EXPECT_EQ(api_.deletions.size(), 1);
  EXPECT_EQ(Condition("Stalled"), "True ServersFail");
  EXPECT_EQ(Condition("Available"), "True Serving");
  SetImage(kPrevious);
  Rounds(5);
  ExpectImageKept();
}

TEST_F(UpgradeTest, TheTemplateNamesTheImageWithoutAStatusOrAReadyPod) {
  UpgradeForGood();
  for (const char* pod : {"my-meta-0", "my-meta-1", "my-meta-2"}) ChangePod(pod, FailProbe);
  const Json lost = Json::parse(R"({"status": {"workingImage": null}})");
  ASSERT_TRUE(api_.PatchStatus(kube::kCluster, "shop", "my", lost).ok());
  SetImage(kPrevious);
  Rounds(1);
  ExpectImageKept();
}

TEST_F(UpgradeTest, ARefusedImageDoesNotHideAFullDisk) {
  UpgradeForGood();
  SetImage(kPrevious);
  ServerIn("my-shard-1-0").set_trouble("the disk is full");
  ServerIn("my-shard-1-0").set_trouble_code(shardpb::StatusReply::DISK_FULL);
  Rounds(1);
  EXPECT_THAT(Message("Stalled"), AllOf(HasSubstr(kPrevious), HasSubstr("the disk is full")));
}

TEST_F(UpgradeFixture, AUsersOwnVersionNumbersAreNotRefused) {
  StartWith("own:0.8", shard::kFinalized.meta);
  SetImage("own:0.8.2");
  Converge();
  EXPECT_THAT(Images(), ElementsAre("own:0.8.2"));
}

TEST_F(UpgradeTest, ARefusedImageDoesNotHideTheLossOfMeta) {
  UpgradeForGood();
  SetImage(kPrevious);
  for (const char* pod : {"my-meta-0", "my-meta-1", "my-meta-2"}) LoseVolume(AddressOf(pod));
  Rounds(2);
  EXPECT_EQ(Condition("Stalled"), "True MetaLost");
  EXPECT_THAT(Images(), ElementsAre(kNew));
}

}  // namespace
}  // namespace kdb::controller
