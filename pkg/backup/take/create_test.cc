#include "pkg/backup/take/create.h"

#include <gmock/gmock.h>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/restore/fill.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/hashcheck/state_hasher.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::backup {
namespace {

using ::testing::HasSubstr;

std::string MessageOf(const absl::Status& status) { return std::string(status.message()); }

class CreateTest : public BackupFixture {
 protected:
  // Runs `action` before the first call of `method`, and fails that call with its result.
  void Once(const std::string& method, const std::function<absl::Status()>& action) {
    cluster_.before = [method, action, done = false](std::string_view called) mutable {
      return called == method && !std::exchange(done, true) ? action() : absl::OkStatus();
    };
  }
  void Rewrite(const backuppb::Manifest& manifest) {
    ASSERT_TRUE(repository_.Write(Repository::BackupName(manifest.id()), manifest).ok());
  }
};

TEST_F(CreateTest, RestoresIntoAnyNumberOfGroups) {
  ASSERT_TRUE(Create().ok());
  for (const int groups : {1, 2, 3}) EXPECT_EQ(Restored({}, groups).value(), cluster_.Served());
  EXPECT_EQ(cluster_.group(1).kept, UINT64_MAX);
}

TEST_F(CreateTest, ReportsEachOutcomeButACancellation) {
  cluster_.catalog.set_apply_level(shard::kFloor.meta);
  const std::string id = Create().value().id();
  for (const absl::Status& error : {absl::PermissionDeniedError("no"), absl::CancelledError("")}) {
    cluster_.before = [error](std::string_view) { return error; };
    EXPECT_EQ(Create().status().code(), error.code());
  }
  EXPECT_THAT(cluster_.reported_backups, ::testing::ElementsAre(id, ""));
}

TEST_F(CreateTest, SucceedsBelowTheFloorWithoutAReport) {
  cluster_.catalog.set_apply_level(shard::kFloor.meta - 1);
  ASSERT_TRUE(Create().ok());
  EXPECT_THAT(cluster_.reported_backups, ::testing::IsEmpty());
}

TEST_F(CreateTest, SucceedsAlthoughMetaMissesTheReport) {
  cluster_.catalog.set_apply_level(shard::kFloor.meta);
  cluster_.answer_to_reports = absl::DeadlineExceededError("meta does not answer");
  EXPECT_TRUE(Create().ok());
  EXPECT_EQ(cluster_.reported_backups.size(), 1);
}

TEST_F(CreateTest, HasTheWritesUpToTheMarkAndNoLaterOne) {
  Records at_mark;
  cluster_.before = [&](std::string_view method) {
    if (method == "Hold" && at_mark.empty()) {
      for (int i = 0; i < 10; ++i) cluster_.Run("APPEND k" + std::to_string(i) + " x");
      at_mark = cluster_.Served();
    }
    if (method == "ReadLog") cluster_.Run("INCR later");
    return absl::OkStatus();
  };
  const backuppb::Manifest manifest = Create().value();
  EXPECT_FALSE(manifest.groups(0).log().empty());
  EXPECT_EQ(Restored().value(), at_mark);
}

TEST_F(CreateTest, HasEachSlotOnceAtEveryStepOfAMove) {
  for (int steps = 1; steps <= 4; ++steps) {
    const std::string key = "k" + std::to_string(steps);
    const shard::Slot slot = shard::SlotOf(key);
    const uint64_t from = slot < shard::kSlots / 2 ? 1 : 2;
    cluster_.Run("APPEND " + key + " x");
    const Records before = Create().ok() ? Restored().value() : Records();
    cluster_.Move(slot, from, 3 - from, steps);
    ASSERT_TRUE(Create().ok());
    EXPECT_EQ(Restored().value(), before) << steps;
  }
}

TEST_F(CreateTest, DropsAMarkWhoseHoldHasEnded) {
  Once("Release", [this] {
    cluster_.Run("SET k1 after-the-hold");
    return absl::AbortedError("the hold had already ended");
  });
  ASSERT_TRUE(Create().ok());
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(CreateTest, UploadsOnlyFilesThatTheStoreLacks) {
  const backuppb::Manifest first = Create().value();
  EXPECT_EQ(first.uploaded_bytes(), BytesOf(first));
  EXPECT_EQ(first.groups(0).member_uuid(), "uuid-1.1");
  EXPECT_EQ(Create()->uploaded_bytes(), 0);
  ASSERT_TRUE(store_.Delete(Objects("pieces").at(0).name).ok());
  EXPECT_GT(Create()->uploaded_bytes(), 0);
  EXPECT_EQ(Restored().value(), cluster_.Served());
  EXPECT_EQ(Create(/*full=*/true)->uploaded_bytes(), BytesOf(first));
}

TEST_F(CreateTest, SharesNoFileBetweenMembers) {
  ASSERT_TRUE(Create().ok());
  cluster_.down = {"1.1", "2.1"};
  const backuppb::Manifest second = Create().value();
  EXPECT_EQ(second.uploaded_bytes(), BytesOf(second));
}

TEST_F(CreateTest, TakesAnotherMemberIfOneFailsOrIsDamaged) {
  Once("ReadCheckpoint", [] { return absl::DataLossError("flip"); });
  EXPECT_EQ(Create(/*full=*/true)->groups(0).member_uuid(), "uuid-1.2");
  EXPECT_EQ(Restored().value(), cluster_.Served());
  Once("ReadCheckpoint", [this] {
    cluster_.down = {"1.1"};
    return absl::OkStatus();
  });
  EXPECT_EQ(Create(/*full=*/true)->groups(0).member_uuid(), "uuid-1.2");
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(CreateTest, ReadsAgainAfterAResetConnection) {
  int reads = 0;
  int opened = 0;
  cluster_.before = [&](std::string_view method) {
    opened += method == "OpenCheckpoint" ? 1 : 0;
    return method == "ReadCheckpoint" && ++reads % 2 == 1 ? absl::UnavailableError("reset")
                                                          : absl::OkStatus();
  };
  ASSERT_TRUE(Create().ok());
  EXPECT_EQ(opened, 2);
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(CreateTest, AnExpiredCheckpointCostsNoFileThatIsUploaded) {
  int reads = 0;
  int expired_at = 0;
  cluster_.before = [&](std::string_view method) {
    return method == "ReadCheckpoint" && ++reads == expired_at ? absl::NotFoundError("expired")
                                                               : absl::OkStatus();
  };
  ASSERT_TRUE(Create().ok());
  expired_at = std::exchange(reads, 0);
  const backuppb::Manifest manifest = Create(/*full=*/true).value();
  EXPECT_EQ(manifest.groups(1).member_uuid(), "uuid-2.1");
  EXPECT_LT(reads, 2 * expired_at) << "group 1 was read again";
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(CreateTest, WaitsForAnEmptyGroupThatElectsALeader) {
  cluster_.AddGroup();
  cluster_.down = {"3.0"};
  const Clock::Duration elected = clock_.Monotonic() + std::chrono::seconds(3);
  cluster_.before = [&](std::string_view) {
    if (clock_.Monotonic() >= elected) cluster_.down.clear();
    return absl::OkStatus();
  };
  EXPECT_EQ(Create()->groups_size(), 3);
}

TEST_F(CreateTest, NeedsEveryGroupThatHasSlotsAndNoOther) {
  cluster_.AddGroup();
  cluster_.down = {"3.0", "3.1", "3.2"};
  EXPECT_EQ(Create()->groups_size(), 2);
  cluster_.down = {"2.0"};
  EXPECT_THAT(MessageOf(Create().status()), HasSubstr("group 2: 2.0 is down"));
  EXPECT_EQ(repository_.ListBackups()->size(), 1);
}

TEST_F(CreateTest, LeavesNoBackupIfTheStoreFailsAtAnyPut) {
  for (int failing = 0;; ++failing) {
    store_.before = [left = failing](std::string_view op, std::string_view) mutable {
      return op == "put" && left-- == 0 ? absl::ResourceExhaustedError("full") : absl::OkStatus();
    };
    const absl::Status status = Create().status();
    if (status.ok()) break;
    ASSERT_EQ(status, absl::ResourceExhaustedError("full"));
    ASSERT_TRUE(repository_.ListBackups()->empty());
  }
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(CreateTest, AFillThatIsRepeatedGoesOnWhereItFailed) {
  cluster_.Run("SCRIPT LOAD return(1)");
  ASSERT_TRUE(Create().ok());
  FakeCluster target(clock_, 1, /*serving=*/false);
  FillPlan plan;
  plan.owners.fill(1);
  int sent = 0;
  target.before = [&](std::string_view) {
    ++sent;
    return sent % 37 == 0   ? absl::CancelledError("killed")
           : sent % 11 == 0 ? absl::UnavailableError("election")
                            : absl::OkStatus();
  };
  while (!Fill(repository_, Find().value(), replay_, target, plan).ok()) {
    ASSERT_LT(++plan.attempt, 200);
  }
  EXPECT_EQ(target.Served(), cluster_.Served());
  EXPECT_EQ(target.group(1).state->stats().keys, 22);
  EXPECT_GE(target.group(1).state->stats().rev, cluster_.group(1).state->stats().rev);
  EXPECT_EQ(target.Run("SCRIPT EXISTS " + cluster_.Run("SCRIPT LOAD return(1)").substr(5, 40)),
            "*1\r\n:1\r\n");
}

TEST_F(CreateTest, ADamagedPieceIsNamedAndCostsOnlyItsGroup) {
  const backuppb::Manifest manifest = Create().value();
  const std::string name = Damage(Repository::NameOf(manifest.groups(0).files(0).pieces(0)));
  FakeCluster target(clock_, 1, /*serving=*/false);
  FillPlan plan;
  plan.owners.fill(1);
  const absl::Status status = Fill(repository_, Find().value(), replay_, target, plan);
  EXPECT_TRUE(absl::IsDataLoss(status));
  EXPECT_THAT(MessageOf(status), HasSubstr(name));
  EXPECT_EQ(plan.done.count(), shard::kSlots / 2);
  EXPECT_TRUE(absl::IsDataLoss(VerifyPoint(repository_, Find().value(), replay_).status()));
}

TEST_F(CreateTest, VerifyNamesAMissingPieceAndADamagedManifest) {
  ASSERT_TRUE(Create().ok());
  ASSERT_TRUE(Create().ok());
  auto problems = [this] {
    return VerifyObjects(repository_, ReadInventory(repository_).value()).value();
  };
  EXPECT_THAT(problems(), ::testing::IsEmpty());
  EXPECT_EQ(VerifyPoint(repository_, Find().value(), replay_)->keys, 22);
  ASSERT_TRUE(store_.Delete(Objects("pieces").at(0).name).ok());
  const std::string manifest = Damage("backups");
  EXPECT_THAT(problems(), ::testing::ElementsAre(HasSubstr(manifest), HasSubstr("is missing")));
  EXPECT_THAT(MessageOf(Find().status()), HasSubstr("cannot tell which backup is the newest"));
}

TEST_F(CreateTest, VerifyComparesTheReplayWithTheReplicasHashes) {
  for (const uint64_t error : {0, 1}) {
    Once("Hold", [&] {
      cluster_.Log(1, kv::EntryKind::kHashCheck);
      const raft::StateHash hash{cluster_.group(1).log.size(),
                                 *hashcheck::StateDigest(*cluster_.group(1).engine) + error};
      cluster_.Run("SET k1 later");
      cluster_.Log(1, kv::EntryKind::kHashVerdict, kv::EncodeStateHash(hash));
      return absl::OkStatus();
    });
    ASSERT_TRUE(Create().ok());
    const absl::StatusOr<Verified> verified = VerifyPoint(repository_, Find().value(), replay_);
    EXPECT_EQ(verified.ok() && verified->hashes_compared == 1, error == 0) << verified.status();
  }
}

TEST_F(CreateTest, VerifyHashesTheSameRangeAsTheReplicas) {
  for (const uint64_t error : {0, 1}) {
    Once("Hold", [&] {
      const hashcheck::HashRange range{.start = "\x01", .bytes = 50};
      cluster_.Log(1, kv::EntryKind::kHashCheck, EncodeHashRange(range));
      hashcheck::StateHasher hasher(range);
      EXPECT_TRUE(hasher.Step(*cluster_.group(1).engine, SIZE_MAX).ok());
      const raft::StateHash hash{cluster_.group(1).log.size(), hasher.digest() + error};
      cluster_.Log(1, kv::EntryKind::kHashVerdict, kv::EncodeStateHash(hash));
      return absl::OkStatus();
    });
    ASSERT_TRUE(Create().ok());
    const absl::StatusOr<Verified> verified = VerifyPoint(repository_, Find().value(), replay_);
    EXPECT_EQ(verified.ok() && verified->hashes_compared == 1, error == 0) << verified.status();
  }
}

TEST_F(CreateTest, NamesFromAManifestStayInsideTheScratchDirectoryAndTheStore) {
  const backuppb::Manifest manifest = Create().value();
  for (const char* name : {"../outside", "/outside", "a/b", "..", ""}) {
    backuppb::Manifest bad = manifest;
    bad.mutable_groups(0)->mutable_files(0)->set_name(name);
    Rewrite(bad);
    EXPECT_THAT(MessageOf(Restored().status()), HasSubstr("manifest is damaged")) << name;
    EXPECT_THAT(scratch_.List("/").value(), ::testing::IsEmpty());
  }
  backuppb::Manifest bad = manifest;
  bad.mutable_groups(0)->mutable_files(0)->mutable_pieces(0)->set_backup("../..");
  Rewrite(bad);
  EXPECT_TRUE(absl::IsInvalidArgument(Restored().status()));
}

TEST_F(CreateTest, RefusesANewerLevelAnotherProcessorAndOtherCounts) {
  backuppb::Manifest manifest = Create().value();
  manifest.mutable_mark()->mutable_groups(0)->set_keys(99);
  manifest.mutable_mark()->set_architecture("other");
  Rewrite(manifest);
  EXPECT_THAT(MessageOf(Restored().status()), HasSubstr("the servers had 99 keys"));
  EXPECT_THAT(MessageOf(CheckReplayable(Find().value(), replay_)), HasSubstr("--any-architecture"));
  replay_.any_architecture = true;
  EXPECT_TRUE(CheckReplayable(Find().value(), replay_).ok());
  manifest.mutable_mark()->mutable_groups(0)->set_apply_level(kv::kApplyLevel + 1);
  Rewrite(manifest);
  EXPECT_THAT(MessageOf(CheckReplayable(Find().value(), replay_)),
              HasSubstr("use a newer kdb-backup"));
}

}  // namespace
}  // namespace kdb::backup
