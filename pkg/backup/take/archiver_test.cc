#include "pkg/backup/take/archiver.h"

#include <gmock/gmock.h>

#include "absl/strings/str_split.h"
#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/find.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/backup/take/prune.h"
#include "pkg/backup/time_text.h"

namespace kdb::backup {
namespace {

class ArchiveTest : public ArchiveFixture {};

TEST_F(ArchiveTest, EverySecondSinceTheBackupCanBeRestored) {
  const int64_t from = Begin();
  Pass(7);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_THAT(Windows(), ::testing::ElementsAre(Window{from, clock_.WallMillis()}));
  EXPECT_EQ(metrics_.window_start.Value(), static_cast<double>(from) / 1000);
  EXPECT_EQ(metrics_.window_end.Value(), static_cast<double>(clock_.WallMillis()) / 1000);
  EXPECT_GT(cluster_.group(1).kept, 0);
  ExpectWindowsRestore();
  for (const int64_t outside : {from - 1, clock_.WallMillis() + 1}) {
    EXPECT_THAT(std::string(Find({.at_ms = outside}).status().message()),
                ::testing::HasSubstr(FormatTime(from) + " to "));
  }
}

TEST_F(ArchiveTest, KnowsWhenWritesHaveEnded) {
  Begin();
  Pass(1);
  EXPECT_TRUE(archiver_->saw_writes());
  clock_.Advance(std::chrono::seconds(1));
  ASSERT_EQ(archiver_->TakeMark(), absl::OkStatus());
  EXPECT_FALSE(archiver_->saw_writes());
}

TEST_F(ArchiveTest, GoesOnAfterARestartAndAfterTheStoreWasAway) {
  Begin();
  Pass(3);
  store_.before = [](std::string_view op, std::string_view name) {
    return op == "put" && name.find("/marks/") != name.npos ? absl::UnavailableError("away")
                                                            : absl::OkStatus();
  };
  Pass(3);
  Restart();
  Pass(4);
  EXPECT_EQ(last_error_, absl::UnavailableError("away"));
  std::erase_if(states_, [&](const auto& each) {
    return each.first > Windows()[0].to_ms && each.first < clock_.WallMillis() - 3500;
  });
  store_.before = nullptr;
  Pass(2);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_EQ(Windows().size(), 1);
  ExpectWindowsRestore();
}

TEST_F(ArchiveTest, LogThatWasCutIsAGapUntilTheNextBackup) {
  Begin();
  Pass(3);
  const Window first = Windows().at(0);
  cluster_.Run("SET k1 lost");
  for (const uint64_t gid : {1, 2}) cluster_.group(gid).cut = cluster_.group(gid).log.size();
  Pass(6);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_THAT(Windows(), ::testing::ElementsAre(first));
  EXPECT_NE(BackUpIfNeeded(), "");
  Pass(2);
  EXPECT_EQ(Windows().size(), 2);
  ExpectWindowsRestore();
}

TEST_F(ArchiveTest, AGapKeepsTheMarksWhoseLogWasUploaded) {
  Begin();
  clock_.Advance(std::chrono::seconds(1));
  cluster_.Run("INCR a");
  ASSERT_TRUE(archiver_->TakeMark().ok());
  const int64_t last_whole = clock_.WallMillis();
  const Records state = cluster_.Served();
  store_.before = [](std::string_view op, std::string_view name) {
    return op == "put" && name.find("/marks/") != name.npos ? absl::UnavailableError("away")
                                                            : absl::OkStatus();
  };
  EXPECT_FALSE(archiver_->Upload().ok());
  store_.before = nullptr;
  cluster_.Run("SET k1 lost");
  for (const uint64_t gid : {1, 2}) cluster_.group(gid).cut = cluster_.group(gid).log.size();
  Pass(1);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_EQ(Windows().at(0).to_ms, last_whole);
  EXPECT_EQ(Restored().value(), state);
}

TEST_F(ArchiveTest, AGroupThatLeavesBeforeItsLogIsUploadedMakesNoGap) {
  const int64_t from = Begin();
  clock_.Advance(std::chrono::seconds(1));
  for (int i = 0; i < 20; ++i) cluster_.Run("APPEND k" + std::to_string(i) + " x");
  ASSERT_TRUE(archiver_->TakeMark().ok());
  for (shard::Slot slot = shard::kSlots / 2; slot < shard::kSlots; ++slot)
    cluster_.Move(slot, 2, 1);
  cluster_.catalog.mutable_groups()->RemoveLast();
  cluster_.catalog.mutable_slots(1)->set_gid(1);
  Pass(3);
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  EXPECT_THAT(Windows(), ::testing::ElementsAre(Window{from, clock_.WallMillis()}));
  ExpectWindowsRestore();
}

TEST_F(ArchiveTest, MarksStayInOrderAfterARestartWithAnEarlierClock) {
  Begin();
  Pass(6);
  const int64_t before = clock_.WallMillis();
  const Records state = cluster_.Served();
  clock_.Advance(-std::chrono::seconds(4));
  Restart();
  cluster_.Run("FLUSHALL");
  Pass(2);
  EXPECT_EQ(Search("flushall").at(0).before_ms, before);
  clock_.Advance(std::chrono::seconds(4));  // a target that is behind would convert the times
  EXPECT_EQ(Restored({.at_ms = before}).value(), state);
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(ArchiveTest, AGroupThatTheNewestBackupLacksComesFromAnOlderOne) {
  cluster_.AddGroup();
  Begin();
  cluster_.down = {"3.0"};
  BackUp();
  cluster_.down.clear();
  Pass(1);
  const shard::Slot slot = shard::SlotOf("a");
  cluster_.Move(slot, slot < shard::kSlots / 2 ? 1 : 2, 3);
  Pass(3);
  ExpectWindowsRestore();
  EXPECT_EQ(BackUpIfNeeded(), "group 3 is new");
}

TEST_F(ArchiveTest, AnOldBackupNeedsASuccessorAlsoAfterARestart) {
  constexpr std::chrono::seconds kMaxAge{10};
  Begin();
  Pass(9);
  EXPECT_EQ(archiver_->WhyBackUp(kMaxAge).value(), "");
  Restart();
  Pass(3);
  EXPECT_EQ(archiver_->WhyBackUp().value(), "");
  EXPECT_EQ(archiver_->WhyBackUp(kMaxAge).value(),
            "the last backup is older than half of the retention");
  BackUp();
  EXPECT_EQ(archiver_->WhyBackUp(kMaxAge).value(), "");
}

TEST_F(ArchiveTest, ANewGroupIsReplayedFromItsFirstEntry) {
  Begin();
  cluster_.AddGroup();
  Pass(1);
  const shard::Slot slot = shard::SlotOf("a");
  cluster_.Move(slot, slot < shard::kSlots / 2 ? 1 : 2, 3);
  Pass(3);
  ExpectWindowsRestore();
  EXPECT_EQ(BackUpIfNeeded(), "group 3 is new");
  EXPECT_EQ(BackUpIfNeeded(), "");
}

TEST_F(ArchiveTest, ASilentGroupKeepsItsLastStateOnlyOnRequest) {
  Begin();
  Pass(3);
  const Window before = Windows().at(0);
  Pass(1);
  cluster_.Run("INCR a");
  ASSERT_TRUE(archiver_->TakeMark().ok());
  cluster_.down = {"2.0", "2.1", "2.2"};
  Pass(36);
  EXPECT_EQ(Windows().at(0).to_ms, before.to_ms + 1000);
  const Point point = Find({.allow_stale = true}).value();
  EXPECT_GT(point.mark.time_ms(), before.to_ms + 30'000);
  EXPECT_FALSE(point.groups.at(0).mark.stale());
  EXPECT_TRUE(point.groups.at(1).mark.stale());
  EXPECT_TRUE(Restored({.allow_stale = true}).ok());
  cluster_.down.clear();
  Pass(2);
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(ArchiveTest, WarnsOnceAMinuteWhileAGroupIsSilent) {
  auto lines = [this](std::string_view words) {
    const std::vector<std::string> parts = absl::StrSplit(log_.str(), std::string(words));
    return parts.size() - 1;
  };
  Begin();
  cluster_.down = {"2.0", "2.1", "2.2"};
  for (const auto& [seconds, warnings] : {std::pair(4, 0), {1, 1}, {59, 1}, {1, 2}}) {
    clock_.Advance(std::chrono::seconds(seconds));
    ASSERT_EQ(archiver_->TakeMark(), absl::OkStatus());
    EXPECT_EQ(lines("group 2 does not answer (group 2: 2."), warnings);
  }
  cluster_.down.clear();
  Pass(2);
  EXPECT_EQ(lines("all groups answer again"), 1);
}

TEST_F(ArchiveTest, UsersAreThoseOfTheChosenTime) {
  cluster_.catalog.add_users()->set_name("first");
  Begin();
  Pass(2);
  const int64_t with_one = clock_.WallMillis();
  cluster_.catalog.add_users()->set_name("second");
  Pass(2);
  EXPECT_EQ(Find({.at_ms = with_one})->catalog.users_size(), 1);
  EXPECT_EQ(Find()->catalog.users_size(), 2);
}

// NethServer/dev#5720: while the disk is not mounted, objects go to the disk below it.
TEST_F(ArchiveTest, ObjectsThatTheStoreHasLostAreAGap) {
  Begin();
  Pass(3);
  const int64_t unmounted_ms = clock_.WallMillis();
  Pass(3);
  for (const store::Object& object : Objects("")) {
    if (object.modified_ms > unmounted_ms) store_.Delete(object.name).IgnoreError();
  }
  Pass(6);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_EQ(Windows().at(0).to_ms, unmounted_ms);
  EXPECT_NE(BackUpIfNeeded(), "");
  Pass(2);
  EXPECT_EQ(Windows().size(), 2);
  ExpectWindowsRestore();
}

TEST_F(ArchiveTest, FindNamesTheLastMomentBeforeACommand) {
  Begin();
  std::vector<int64_t> before;
  for (int i = 0; i < 2; ++i) {
    Pass(4);
    before.push_back(clock_.WallMillis());
    cluster_.Run("FLUSHALL");
  }
  cluster_.Run("DEL one\n");
  Pass(2);
  const std::vector<Finding> found = Search("FlushAll");
  ASSERT_EQ(found.size(), 2);
  for (size_t i = 0; i < 2; ++i) {
    EXPECT_EQ(found[i].text, "FLUSHALL");
    EXPECT_THAT(found[i].groups, ::testing::ElementsAre(1, 2));
    EXPECT_EQ(found[i].before_ms, before[i]);
  }
  EXPECT_EQ(Search("del", "on*").at(0).text, "DEL one\\n");
  EXPECT_TRUE(Search("del", "two").empty());
  EXPECT_EQ(Search("incr").size(), 20);
}

TEST_F(ArchiveTest, FindNamesTheDatabaseOfAFlush) {
  Begin();
  cluster_.Run("FLUSHDB");
  Pass(2);
  EXPECT_EQ(Search("flushdb").at(0).text, "FLUSHDB (database 0)");
}

TEST_F(ArchiveTest, FindIgnoresTheCaseOfASubcommandButNotOfAKey) {
  Begin();
  cluster_.Run("SCRIPT FLUSH");
  cluster_.Run("DEL FLUSH");
  Pass(2);
  EXPECT_EQ(Search("script", "flush").size(), 1);
  EXPECT_EQ(Search("del", "flush").size(), 0);
}

TEST_F(ArchiveTest, VerifyFindsAHoleInTheLog) {
  Begin();
  Pass(9);
  ASSERT_TRUE(store_.Delete(Objects("log/1").at(1).name).ok());
  EXPECT_THAT(VerifyObjects(repository_, ReadInventory(repository_).value()).value(),
              ::testing::ElementsAre(::testing::HasSubstr("/log/1 lacks entry")));
}

class PruneTest : public ArchiveTest {
 protected:
  // Four backups, six seconds apart.
  PruneTest() {
    Begin();
    for (int i = 0; i < 4; ++i) {
      Pass(6);
      if (i < 3) BackUp();
    }
  }
  absl::StatusOr<Pruned> Keep(int seconds, bool dry_run = false) {
    return Prune(repository_, clock_.WallMillis(),
                 {.keep = std::chrono::seconds(seconds), .dry_run = dry_run});
  }
};

TEST_F(PruneTest, KeepsAllOfTheWindowAndFreesTheRestADayLater) {
  const size_t pieces = Objects("pieces").size();
  const size_t all = Objects("").size();
  EXPECT_EQ(Keep(9, /*dry_run=*/true)->backups.size(), 2);
  EXPECT_EQ(Objects("").size(), all);
  EXPECT_EQ(Keep(9)->kept_backups, 2);
  EXPECT_LE(Windows().at(0).from_ms, clock_.WallMillis() - 9000);
  EXPECT_LT(Objects("").size(), all);
  EXPECT_EQ(Objects("pieces").size(), pieces);
  ExpectWindowsRestore(4);
  clock_.Advance(kPruneGrace + std::chrono::seconds(1));
  EXPECT_EQ(Keep(9)->kept_backups, 1);
  EXPECT_LT(Objects("pieces").size(), pieces);
  EXPECT_EQ(Objects("expired").size(), 1);
  ExpectWindowsRestore(4);
}

TEST_F(PruneTest, KeepsTheLogOfANewTimelineUntilItsBackupAndThenFreesTheOldOne) {
  cluster_.RollBack(1, 10);
  cluster_.RollBack(2, 10);
  Pass(3);
  Pass(3);
  auto of_timeline = [this](uint64_t timeline) {
    return std::ranges::count(repository_.ListLog().value().at(1), timeline, &LogSpan::timeline);
  };
  ASSERT_TRUE(Keep(0).ok());
  EXPECT_GT(of_timeline(0), 0);
  EXPECT_EQ(of_timeline(repository_.ListMarks().value().back().timeline), 1);
  EXPECT_NE(BackUpIfNeeded(), "");
  Pass(3);
  ASSERT_TRUE(Keep(0).ok());
  EXPECT_EQ(of_timeline(0), 0);
  ExpectWindowsRestore();
}

TEST_F(PruneTest, IsSafeWhenKilledAtAnyCall) {
  clock_.Advance(2 * kPruneGrace);
  for (int calls = 0;; ++calls) {
    store_.before = [left = calls](std::string_view, std::string_view) mutable {
      return left-- <= 0 ? absl::CancelledError("killed") : absl::OkStatus();
    };
    const bool done = Keep(0).ok();
    store_.before = nullptr;
    ASSERT_THAT(VerifyObjects(repository_, ReadInventory(repository_).value()).value(),
                ::testing::IsEmpty());
    if (done) break;
  }
  ExpectWindowsRestore(4);
}

TEST_F(PruneTest, SparesWhatABackupUnderWayUses) {
  BackUp();
  clock_.Advance(2 * kPruneGrace);
  // This backup uses the last one's pieces. Meanwhile a full one is taken, and two prunes run.
  bool inside = false;
  store_.before = [&](std::string_view op, std::string_view name) {
    if (op == "put" && name.find("/backups/") != name.npos && !std::exchange(inside, true)) {
      EXPECT_TRUE(Create(/*full=*/true).ok() && Keep(0).ok() && Keep(0).ok());
    }
    return absl::OkStatus();
  };
  const backuppb::Manifest slow = Create().value();
  EXPECT_EQ(slow.uploaded_bytes(), 0);
  EXPECT_EQ(Restored({.backup = slow.id()}).value(), cluster_.Served());
}

TEST_F(PruneTest, IsSafeWithAnotherPruneBeforeEachOfItsCalls) {
  clock_.Advance(2 * kPruneGrace);
  bool inside = false;
  int calls = 0;
  store_.before = [&](std::string_view, std::string_view) {
    if (++calls > 2 && !std::exchange(inside, true)) {
      EXPECT_TRUE(Keep(0).ok());
      inside = false;
    }
    return absl::OkStatus();
  };
  EXPECT_TRUE(Keep(0).ok());
  store_.before = nullptr;
  ExpectWindowsRestore(4);
}

TEST_F(PruneTest, KeepsOldBackupsWhileNoNewerOneIsWhole) {
  const backuppb::Manifest newest = Create(/*full=*/true).value();
  ASSERT_TRUE(repository_.Delete(Repository::NameOf(newest.groups(0).files(0).pieces(0))).ok());
  clock_.Advance(2 * kPruneGrace);
  const size_t all = Objects("").size();
  EXPECT_THAT(std::string(Keep(0).status().message()), ::testing::HasSubstr("is missing"));
  EXPECT_EQ(Objects("").size(), all);
  BackUp();
  EXPECT_EQ(Keep(0)->kept_backups, 1);
}

TEST_F(PruneTest, TheArchiveGoesOnAfterItsLastMarksWerePruned) {
  BackUp();
  ASSERT_TRUE(Keep(0).ok());
  ASSERT_THAT(Objects("marks"), ::testing::IsEmpty());
  Pass(3);
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  ExpectWindowsRestore();
}

// restic#3289 and borg#239.
TEST_F(PruneTest, MakesRoomInAFullStore) {
  ASSERT_TRUE(repository_.WritePiece("0", "of a backup that failed").ok());
  clock_.Advance(2 * kPruneGrace);
  store_.before = [](std::string_view op, std::string_view) {
    return op == "put" ? absl::ResourceExhaustedError("full") : absl::OkStatus();
  };
  EXPECT_THAT(std::string(Keep(0).status().message()), ::testing::HasSubstr("--grace 0s"));
  EXPECT_THAT(Objects("pieces/0/"), ::testing::IsEmpty());
  EXPECT_EQ(Objects("backups").size(), 4);
  ExpectWindowsRestore(4);
  const size_t pieces = Objects("pieces").size();
  EXPECT_EQ(Prune(repository_, clock_.WallMillis(), {.grace = {}}).value().kept_backups, 1);
  EXPECT_LT(Objects("pieces").size(), pieces);
  ExpectWindowsRestore(4);
}

TEST_F(PruneTest, IgnoresAForeignFileAmongTheExpired) {
  ASSERT_TRUE(store_.Put(repository_.cluster_id() + "/expired/Thumbs.db", "x").ok());
  EXPECT_EQ(Keep(0).status(), absl::OkStatus());
}

TEST_F(PruneTest, DeletesNothingWhileAManifestIsDamaged) {
  const std::string name = Damage("backups");
  const size_t all = Objects("").size();
  EXPECT_THAT(std::string(Keep(0).status().message()), ::testing::HasSubstr(name));
  EXPECT_EQ(Objects("").size(), all);
}

}  // namespace
}  // namespace kdb::backup
