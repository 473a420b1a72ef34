// Upgrades from releases 0.8.0 and 0.9.0, and rollbacks before and after finalization.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "operator/controller/bad_days_fixture_test.h"
#include "operator/tasks/images.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::controller {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class UpgradeTest : public BadDaysFixture {
 protected:
  static constexpr char kOld[] = "old:0.8.0";
  static constexpr char kPrevious[] = "previous:0.9.0";
  static constexpr char kNew[] = "new:0.10.0";

  // An image's name decides its release, whatever the tag says. Servers refuse newer data.
  static shard::FeatureVersions ReleaseOf(const std::string& image) {
    if (image.starts_with("old")) return shard::kRelease08;
    return image.starts_with("previous") ? shard::kRelease09 : shard::kFinalized;
  }

  UpgradeTest() {
    servers_.meta_level = 6;
    on_start_ = [this](Json& pod) {
      const std::string name = kube::NameOf(pod);
      if (!servers_.servers.contains(AddressOf(name))) return;
      const auto release = ReleaseOf(kube::TextAt(pod, "/spec/containers/0/image"));
      const uint32_t known = name.starts_with("my-meta") ? release.meta : release.groups;
      ServerIn(name).set_known_apply_level(release.meta < shard::kRelease09.meta ? 0 : known);
      if (release.meta < servers_.meta_level) CrashServer(pod);
    };
    Start(Json{{"image", kOld}, {"tls", {{"cluster", false}, {"clients", "Disabled"}}}}.dump());
  }

  void SetImage(const std::string& image) { PatchSpec(Json{{"image", image}}.dump()); }
  void Report(metapb::UpgradeStatus::State state, const std::string& text = "") {
    servers_.upgrade.emplace().set_state(state);
    servers_.upgrade->set_text(text);
    servers_.upgrade->set_target_level(shard::kFinalized.meta);
  }
  // The cluster runs 0.9.0, and its leader reports `state`.
  void RunPreviousRelease(metapb::UpgradeStatus::State state) {
    SetImage(kPrevious);
    Converge();
    if (state == metapb::UpgradeStatus::FINALIZED) servers_.meta_level = shard::kRelease09.meta;
    servers_.upgrade.emplace().set_state(state);
    Rounds(1);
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
  Json Shown(const char* field) { return Status()["upgrade"][field]; }

  // Returns the images of all pods and templates.
  std::set<std::string> Images() {
    std::set<std::string> images;
    for (const kube::Kind& kind :
         {kube::kPod, kube::kStatefulSet, kube::kDeployment, kube::kJob, kube::kCronJob}) {
      for (const std::string& name : api_.NamesOf(kind)) {
        const Json fields = Get(kind, name).flatten();
        for (const auto& [path, value] : fields.items()) {
          if (path.ends_with("/containers/0/image")) images.insert(value.get<std::string>());
        }
      }
    }
    return images;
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
  }
  for (const char* image : {"kdb:0.9.0", "kdb:v0.9.0-rc.1", "kdb:0.10.0", "kdb:1.0.0", "kdb:latest",
                            "kdb", "kdb:", "kdb:0", "example.com:5000/kdb", "kdb@sha256:08"}) {
    EXPECT_FALSE(tasks::IsTaggedBefore(image, "0.9.0")) << image;
  }
}

TEST_F(UpgradeTest, TheStatusShowsAnUpgradeFromItsFirstServer) {
  EXPECT_FALSE(Status().contains("upgrade"));
  EXPECT_EQ(Status()["featureVersion"], 13);
  SetImage(kNew);
  Rounds(3);
  EXPECT_EQ(Shown("waitsFor"), "OldServer");
  EXPECT_EQ(Shown("rollbackPossible"), true);
}

TEST_F(UpgradeTest, ANewOperatorAloneBeginsNoUpgrade) {
  RunPreviousRelease(metapb::UpgradeStatus::DELAY);
  EXPECT_EQ(Shown("waitsFor"), "Delay");
  EXPECT_EQ(Shown("rollbackTo"), "0.8.0");
  RunPreviousRelease(metapb::UpgradeStatus::FINALIZED);
  const Json finalized = Json::parse(R"({"finalized": true, "rollbackPossible": false,
      "message": "the data needs release 0.9.0 or later"})");
  EXPECT_EQ(Status()["upgrade"], finalized);
  PatchSpec(R"({"hibernate": true})");
  Rounds(5);
  EXPECT_EQ(Status()["upgrade"], finalized);
}

TEST_F(UpgradeTest, AnUpgradeOfThePreviousReleaseGoesBackOnlyToThatRelease) {
  RunPreviousRelease(metapb::UpgradeStatus::FINALIZED);
  SetImage(kNew);
  Rounds(3);
  EXPECT_EQ(Shown("waitsFor"), "OldServer");
  Upgrade();
  EXPECT_EQ(Status()["featureVersion"], 14);
  EXPECT_EQ(Shown("rollbackTo"), "0.9.0");
  SetImage(kOld);
  Rounds(2);
  ExpectImageKept();
  RunPreviousRelease(metapb::UpgradeStatus::FINALIZED);
  EXPECT_THAT(Images(), ElementsAre(kPrevious));
  EXPECT_EQ(Shown("finalized"), true);
  EXPECT_THAT(Events(), Contains("Normal UpgradeFinalized").Times(1));
}

TEST_F(UpgradeTest, ANewImageThatFailsToStartCanBeRolledBack) {
  RunPreviousRelease(metapb::UpgradeStatus::FINALIZED);
  on_start_ = [this](Json& pod) {
    CrashServer(pod);
    servers_.servers.erase(AddressOf(kube::NameOf(pod)));
  };
  SetImage(kNew);
  Rounds(5);
  EXPECT_EQ(Shown("waitsFor"), "ServerDown");
  EXPECT_EQ(Shown("rollbackTo"), "0.9.0");
}

TEST_F(UpgradeTest, TheCountdownOfAnOlderLeaderIsShown) {
  RunPreviousRelease(metapb::UpgradeStatus::DELAY);
  servers_.upgrade->set_left_ms(3'600'000);
  SetImage(kNew);
  Rounds(3);
  EXPECT_EQ(Shown("waitsFor"), "OldServer");
  EXPECT_TRUE(Shown("finalizesAt").is_string());
  EXPECT_THAT(Shown("message").dump(), HasSubstr("finalizes the upgrade to 0.9.0 at"));
}

TEST_F(UpgradeTest, HibernationDoesNotEndAnUpgradeOfThePreviousRelease) {
  RunPreviousRelease(metapb::UpgradeStatus::FINALIZED);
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
      "message": "the data needs release 0.10.0 or later"})"));
  EXPECT_EQ(Status()["featureVersion"], 15);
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
  SetImage(kOld);
  servers_.upgrade.reset();
  Converge();
  EXPECT_THAT(Images(), ElementsAre(kOld));
  EXPECT_FALSE(Status().contains("upgrade"));
  EXPECT_EQ(Status()["workingImage"], kOld);
}

TEST_F(UpgradeTest, ARollbackBeyondTheDatasReleaseIsRefused) {
  Upgrade();
  SetImage("old:0.7.0");
  Rounds(2);
  ExpectImageKept();
  EXPECT_THAT(Message("Stalled"), HasSubstr("release 0.8.0 or later"));
}

TEST_F(UpgradeTest, ARollbackAfterFinalizationRestartsNothing) {
  UpgradeForGood();
  const auto pods = PodUids();
  SetImage(kOld);
  Rounds(3);
  ExpectImageKept();
  EXPECT_EQ(Condition("Available"), "True Serving");
  EXPECT_THAT(Message("Stalled"),
              AllOf(HasSubstr(kOld), HasSubstr(kNew), HasSubstr("release 0.10.0 or later")));
  SetImage(kNew);
  Converge();
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(UpgradeTest, NewGroupsAndBackupsGetTheWorkingImage) {
  UpgradeForGood();
  SetImage(kOld);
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
  SetImage(kOld);
  PatchSpec(R"({"hibernate": false})");
  Rounds(1);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AFollowersOldCatalogDoesNotLowerTheVersion) {
  UpgradeForGood();
  servers_.meta_level = 6;
  servers_.meta_leader = absl::UnavailableError("no leader");
  SetImage(kOld);
  Rounds(2);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AShardGroupShowsTheFinalizationWhileMetaIsDown) {
  Upgrade();
  servers_.meta = absl::UnavailableError("no answer");
  ServerIn("my-shard-1-0").set_apply_level(15);
  SetImage(kOld);
  Rounds(2);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AFinalizationThatOvertakesARollbackBringsTheImageBack) {
  Upgrade();
  SetImage(kOld);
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
  SetImage(kOld);
  Rounds(1);
  Finalize();
  const Json lost = Json::parse(R"({"status": {"workingImage": null, "featureVersion": null}})");
  ASSERT_TRUE(api_.PatchStatus(kube::kCluster, "shop", "my", lost).ok());
  Rounds(3);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AnOldImageUnderAnotherTagStopsOneMemberAndIsNeverKept) {
  UpgradeForGood();
  SetImage("old:stable");
  Rounds(10);
  EXPECT_EQ(api_.deletions.size(), 1);
  EXPECT_EQ(Condition("Stalled"), "True ServersFail");
  EXPECT_EQ(Condition("Available"), "True Serving");
  SetImage(kOld);
  Rounds(5);
  ExpectImageKept();
}

TEST_F(UpgradeTest, TheTemplateNamesTheImageWithoutAStatusOrAReadyPod) {
  UpgradeForGood();
  for (const char* pod : {"my-meta-0", "my-meta-1", "my-meta-2"}) ChangePod(pod, FailProbe);
  const Json lost = Json::parse(R"({"status": {"workingImage": null}})");
  ASSERT_TRUE(api_.PatchStatus(kube::kCluster, "shop", "my", lost).ok());
  SetImage(kOld);
  Rounds(1);
  ExpectImageKept();
}

TEST_F(UpgradeTest, AGroupThatIsAheadOfMetaKeepsItsImage) {
  servers_.meta_level = 4;
  SetImage("old:0.7.0");
  Converge();
  SetImage(kNew);
  Rounds(3);
  for (const char* pod : {"my-shard-1-0", "my-shard-1-1", "my-shard-1-2"}) {
    ServerIn(pod).set_apply_level(13);
  }
  SetImage("old:0.7.0");
  Rounds(15);
  ExpectImageKept();
}

TEST_F(UpgradeTest, ARefusedImageDoesNotHideAFullDisk) {
  UpgradeForGood();
  SetImage(kOld);
  ServerIn("my-shard-1-0").set_trouble("the disk is full");
  Rounds(1);
  EXPECT_THAT(Message("Stalled"), AllOf(HasSubstr(kOld), HasSubstr("the disk is full")));
}

TEST_F(UpgradeTest, SecureSaysThatAnOldReleaseDisablesNoCommands) {
  PatchSpec(R"({"config": {"proxy": {"disable-commands": "FLUSHALL"}}})");
  Converge();
  EXPECT_THAT(Message("Secure"), HasSubstr("disable-commands"));
  Upgrade();
  EXPECT_THAT(Message("Secure"), ::testing::Not(HasSubstr("disable-commands")));
}

TEST_F(UpgradeTest, AUsersOwnVersionNumbersAreNotRefused) {
  Upgrade("own:0.8.1");
  Finalize();
  SetImage("own:0.8.2");
  Converge();
  EXPECT_THAT(Images(), ElementsAre("own:0.8.2"));
}

TEST_F(UpgradeTest, ARefusedImageDoesNotHideTheLossOfMeta) {
  UpgradeForGood();
  SetImage(kOld);
  for (const char* pod : {"my-meta-0", "my-meta-1", "my-meta-2"}) LoseVolume(AddressOf(pod));
  Rounds(2);
  EXPECT_EQ(Condition("Stalled"), "True MetaLost");
  EXPECT_THAT(Images(), ElementsAre(kNew));
}

}  // namespace
}  // namespace kdb::controller
