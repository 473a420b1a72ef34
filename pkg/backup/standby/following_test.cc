// The replayer follows the archive through late objects, migrations, gaps and restarts.
#include "pkg/backup/standby/copy_memory.h"
#include "pkg/backup/standby/fixture_test.h"

namespace kdb::backup {
namespace {

using ::testing::HasSubstr;

TEST_F(StandbyTest, SendsOnlyChangesAndServesNothing) {
  BeginStandby();
  EXPECT_EQ(standby_.begun, shard::kSlots);
  cluster_.Run("DEL k1");
  Pass(3);
  CatchUp();
  cluster_.Run("FLUSHALL");
  cluster_.Run("RPUSH list after");
  Pass(3);
  CatchUp();
  EXPECT_THAT(standby_.groups.Served(), ::testing::IsEmpty());
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_EQ(standby_.begun, shard::kSlots);
}

TEST_F(StandbyTest, ReadsNoObjectTwiceAndKeepsNoOldFiles) {
  BeginStandby();
  std::set<std::string> read;
  replica_.before = [&read](std::string_view op, std::string_view name) {
    EXPECT_TRUE(op != "get" || read.emplace(name).second) << name;
    EXPECT_THAT(std::string(name), ::testing::Not(HasSubstr("backups")));
    return absl::OkStatus();
  };
  for (int i = 0; i < 5; ++i) {
    Pass(6);
    Replicate([](const std::string& name) { return name.find("/log/") == name.npos; });
    StepUntilIdle();
    CatchUp();
  }
  replica_.before = nullptr;
  EXPECT_GT(read.size(), 10);
  EXPECT_EQ(files_.List("/standby/checkpoints").value().size(), 2);
  EXPECT_THAT(files_.List("/standby/log").value(), ::testing::IsEmpty());
}

TEST_F(StandbyTest, WaitsForLateLogAndUsers) {
  BeginStandby();
  const int64_t before_ms = Now();
  cluster_.catalog.add_users()->set_name("app");
  Pass(3);
  for (const char* late : {"/log/", "/users/"}) {
    Replicate([&](const std::string& name) {
      return name.find(late) == name.npos && name.find("/users/") == name.npos;
    });
    EXPECT_THAT(ProblemAfterWait(), HasSubstr(late));
    EXPECT_EQ(Reached(), before_ms);
  }
  Replicate();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_EQ(standby_.groups.catalog.users_size(), 1);
}

TEST_F(StandbyTest, CatchesUpInStepsAfterAnOutageOfTheStore) {
  BeginStandby();
  const int64_t before_ms = Now();
  replica_.before = [](std::string_view, std::string_view) {
    return absl::UnavailableError("the store is away");
  };
  Pass(100);
  StepUntilIdle();
  EXPECT_EQ(Problem(), "the store is away");
  replica_.before = nullptr;
  Replicate();
  EXPECT_EQ(replayer_->Step(), Outcome::kAdvanced);
  EXPECT_EQ(Reached(), before_ms + 31'000);
  EXPECT_EQ(Problem(), "");
  CatchUp();
}

TEST_F(StandbyTest, FollowsALongObjectOfMarksToItsEnd) {
  BeginStandby();
  for (int i = 0; i < 400; ++i) {
    clock_.Advance(std::chrono::seconds(1));
    Write(1, std::to_string(i));
    ASSERT_TRUE(archiver_->TakeMark().ok());
  }
  ASSERT_TRUE(archiver_->Upload().ok());
  const int64_t last_ms = Now();
  Replicate();
  for (int i = 0; i < 7; ++i) ASSERT_EQ(replayer_->Step(), Outcome::kAdvanced);
  StartReplayer();
  StepUntilIdle();
  EXPECT_EQ(Reached(), last_ms);
}

TEST_F(StandbyTest, TakesFewerPointsInAStepIfTheyHaveManyWrites) {
  BeginStandby();
  const int64_t before_ms = Now();
  Pass(3);
  EditMarks([&](backuppb::Mark& mark) {
    if (mark.time_ms() < Now()) return;
    mark.mutable_groups(0)->set_rev(2 * ArchiveFollower::kMostWritesInStep);
  });
  Replicate();
  EXPECT_EQ(replayer_->Step(), Outcome::kAdvanced);
  EXPECT_EQ(Reached(), before_ms + 2000);
}

TEST_F(StandbyTest, NamesAStoreThatHasNothingNew) {
  BeginStandby();
  EXPECT_EQ(Problem(), "");
  EXPECT_THAT(ProblemAfterWait(), HasSubstr("check that --store names the primary's store"));
}

TEST_F(StandbyTest, ImportsAMigratedSlotAgain) {
  BeginStandby();
  cluster_.Move(lent_slot_, 1, 2);
  cluster_.Run("APPEND " + lent_ + " moved");
  Pass(3);
  CatchUp();
  EXPECT_EQ(standby_.begun, shard::kSlots + 1);
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, RestoresAGroupThatGetsItsFirstSlot) {
  BeginStandby();
  cluster_.AddGroup();
  Pass(1);
  EXPECT_EQ(BackUpIfNeeded(), "group 3 is new");
  cluster_.Move(lent_slot_, 1, 3);
  Pass(3);
  CatchUp();
  cluster_.Run("APPEND " + lent_ + " moved");
  Pass(3);
  CatchUp();
  EXPECT_EQ(standby_.begun, shard::kSlots + 1);
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, SharesItsMemoryAnewWhenThePrimaryOutgrowsIt) {
  BeginStandby();
  const uint64_t groups = kFullSizeCopies + 1;
  for (uint64_t gid = 3; gid <= groups; ++gid) cluster_.AddGroup();
  Pass(1);
  ASSERT_NE(BackUpIfNeeded(), "");
  for (uint64_t gid = 3; gid <= groups; ++gid) {
    EXPECT_EQ(opened_.count(volume_->TempPath("1")), 1);
    cluster_.Move(static_cast<shard::Slot>(gid), 1, gid);
    cluster_.Run("APPEND " + lent_ + " more");
    Pass(3);
    CatchUp();
  }
  EXPECT_EQ(opened_.count(volume_->TempPath("1")), 2);
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_EQ(standby_.begun, shard::kSlots + groups - 2);
}

TEST_F(StandbyTest, TakesFewerWritesInAStepIfThePrimaryHasManyGroups) {
  for (int gid = 3; gid <= kFullSizeCopies + 1; ++gid) cluster_.AddGroup();
  BeginStandby();
  const int64_t before_ms = Now();
  Pass(3);
  EditMarks([&](backuppb::Mark& mark) {
    if (mark.time_ms() < Now()) return;
    mark.mutable_groups(0)->set_rev(ArchiveFollower::kMostWritesInStep);
  });
  Replicate();
  EXPECT_EQ(replayer_->Step(), Outcome::kAdvanced);
  EXPECT_EQ(Reached(), before_ms + 2000);
}

TEST_F(StandbyTest, SendsTheChangesOfAKilledRun) {
  BeginStandby();
  cluster_.Run("DEL k1");
  Pass(3);
  Replicate();
  standby_.groups.before = [](std::string_view) { return absl::AbortedError("killed"); };
  StepUntilIdle();
  standby_.groups.before = [](std::string_view) { return absl::OkStatus(); };
  StartReplayer();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_EQ(standby_.begun, shard::kSlots);
}

TEST_F(StandbyTest, FillsAgainAfterTheVolumeIsLost) {
  BeginStandby();
  cluster_.Run("DEL k1");
  LoseVolume();
  Pass(3);
  CatchUp();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, FillsAgainAfterAnotherReplayerHasBegunASlot) {
  BeginStandby();
  const wire::Import begin{.move = kRestoreMove,
                           .attempt = static_cast<uint64_t>(Now()) + 1000,
                           .slots = {shard::SlotOf("a")}};
  ASSERT_TRUE(standby_.Send(volume_->state().owners(shard::SlotOf("a")), begin).ok());
  Pass(3);
  Replicate();
  replayer_->Step();
  EXPECT_THAT(Problem(), HasSubstr("another replayer may be running"));
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, NamesAFullVolumeAndGoesOnWithRoom) {
  BeginStandby();
  Pass(3);
  Replicate();
  faults_.Fail(FsOp::kWrite, "/standby/", 0, absl::ResourceExhaustedError("no space"), 1000);
  StepUntilIdle();
  EXPECT_THAT(Problem(), HasSubstr("no space"));
  faults_.Clear();
  CatchUp();
}

TEST_F(StandbyTest, StartsFromANewerBackupAfterAGap) {
  BeginStandby();
  const int64_t before_ms = Now();
  Write(1, "unarchived", 3);
  cluster_.group(1).cut = End(1);
  Pass(3);
  Replicate();
  EXPECT_THAT(ProblemAfterWait(), HasSubstr("the archive has a gap"));
  EXPECT_EQ(Reached(), before_ms);
  Pass(1);
  EXPECT_NE(BackUpIfNeeded(), "");
  Pass(3);
  CatchUp();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, StartsFromANewerBackupIfLogNeverArrives) {
  BeginStandby();
  const int64_t before_ms = Now();
  Pass(3);
  for (const store::Object& object : Objects("log/")) copied_.insert(object.name);
  BackUp();
  Pass(3);
  Replicate();
  StepUntilIdle();
  EXPECT_EQ(Reached(), before_ms);
  clock_.Advance(ArchiveFollower::kPatience);
  Pass(3);
  CatchUp();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, StartsFromANewerBackupIfLogIsDamaged) {
  BeginStandby();
  Pass(3);
  for (const store::Object& object : Objects("log/")) {
    if (copied_.insert(object.name).second) ASSERT_TRUE(replica_.Put(object.name, "bad").ok());
  }
  Pass(1);
  BackUp();
  Pass(3);
  Replicate();
  EXPECT_THAT(ProblemAfterWait(), HasSubstr("/log/"));
  clock_.Advance(ArchiveFollower::kPatience);
  Pass(3);
  CatchUp();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, KeepsExpiryTimesIfItsClockWasBehindDuringTheFill) {
  for (const uint64_t gid : standby_.gids()) standby_.groups.group(gid).lag_ms = kHourMs;
  clock_.Advance(std::chrono::hours(2));
  BeginStandby();
  for (const uint64_t gid : standby_.gids()) standby_.groups.group(gid).lag_ms = 0;
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, StopsAtTheLastGoodPointIfThePrimaryGoesBack) {
  Begin();
  const uint64_t end = End(1);
  Write(1, "lost", 5);
  Pass(3);
  CatchUp();
  const Records good = cluster_.Served();
  cluster_.RollBack(1, end);
  Pass(3);
  EXPECT_NE(BackUpIfNeeded(), "");
  Pass(3);
  Replicate();
  StepUntilIdle();
  EXPECT_THAT(Problem(), HasSubstr("the primary went back in time"));
  EXPECT_TRUE(ForcedGives(good));
}

TEST_F(StandbyTest, StopsAtTheLastGoodPointIfADigestDiffers) {
  BeginStandby();
  const Records good = cluster_.Served();
  Pass(3);
  EditMarks([](backuppb::Mark& mark) { mark.mutable_groups(1)->set_digest(7); });
  Replicate();
  StepUntilIdle();
  EXPECT_THAT(Problem(), HasSubstr("its replay has digest"));
  EXPECT_TRUE(ForcedGives(good));
}

TEST_F(StandbyTest, StopsAtANewerFeatureVersion) {
  BeginStandby();
  Pass(3);
  EditMarks([](backuppb::Mark& mark) { mark.mutable_groups(0)->set_apply_level(99); });
  Replicate();
  StepUntilIdle();
  EXPECT_THAT(Problem(), HasSubstr("feature version 99"));
}

// pkg/rocks reclaims no space while a checkpoint is in the directory that its engine was given.
TEST_F(StandbyTest, KeepsNoCheckpointWhereItsEngineHasWrittenIt) {
  std::set<std::string> written;
  faults_.SetHook([&written](FsOp op, const std::string& path) {
    if (op == FsOp::kWrite && path.starts_with("/standby/checkpoints/")) written.insert(path);
    return absl::OkStatus();
  });
  BeginStandby();
  Pass(3);
  CatchUp();
  faults_.SetHook(nullptr);
  ASSERT_FALSE(written.empty());
  for (const backuppb::StandbyCopy& copy : volume_->state().copies()) {
    const std::string kept = volume_->CheckpointPath(copy.checkpoint());
    EXPECT_THAT(written, ::testing::Each(::testing::Not(::testing::StartsWith(kept))));
  }
}

}  // namespace
}  // namespace kdb::backup
