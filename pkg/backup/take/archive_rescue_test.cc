// The archive while group 2 is lost and group 3 gets its slots, and afterwards.
#include <gmock/gmock.h>

#include "pkg/backup/history_test.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/take/prune.h"

namespace kdb::backup {
namespace {

class ArchiveRescueTest : public HistoryTest {
 protected:
  static constexpr shard::Slot kHalf = shard::kSlots / 2;
  static constexpr shard::Slot kThreeQuarters = kHalf + kHalf / 2;

  ArchiveRescueTest() {
    Begin();
    Write(2, "archived");
    Pass(3);
    archived_ = End(2);
    last_whole_ms_ = Now();
  }

  void Lose() { cluster_.down = {"2.0", "2.1", "2.2"}; }
  void Abandon() {
    if (cluster_.catalog.groups_size() == 2) cluster_.AddGroup();
    cluster_.catalog.mutable_groups(1)->set_state(catalog::Group::ABANDONED);
    cluster_.catalog.add_abandoned(2);
    cluster_.catalog.mutable_rescue()->add_groups()->set_gid(2);
  }
  // The archive never hears of group 2's side of these moves.
  void FillSlots(shard::Slot first, shard::Slot end) {
    for (shard::Slot slot = first; slot < end; ++slot) cluster_.Move(slot, 2, 3);
  }
  void Finish() {
    cluster_.catalog.mutable_groups()->DeleteSubrange(1, 1);
    cluster_.catalog.mutable_slots(1)->set_gid(3);
    cluster_.catalog.add_retired(2);
    cluster_.catalog.clear_rescue();
  }
  // The newest moment is now. It has group 2 at `index`, and group 1 as it is.
  void ExpectStaleAt(uint64_t index) {
    const absl::StatusOr<Point> point = Find({.allow_stale = true});
    ASSERT_TRUE(point.ok()) << point.status();
    EXPECT_EQ(point->mark.time_ms(), Now());
    EXPECT_EQ(IndexOf(point->mark, 1), End(1));
    EXPECT_EQ(IndexOf(point->mark, 2), index);
    EXPECT_TRUE(IsStale(point->mark));
    EXPECT_TRUE(Restored({.allow_stale = true}, 1).ok());
  }
  void PruneTo(int seconds) {
    ASSERT_TRUE(
        Prune(repository_, Now(), {.keep = std::chrono::seconds(seconds), .grace = {}}).ok());
  }

  uint64_t archived_ = 0;
  int64_t last_whole_ms_ = 0;
};

TEST_F(ArchiveRescueTest, KnowsWhenItsLastMarkLacksAGroup) {
  Lose();
  EXPECT_TRUE(archiver_->saw_all_groups());
  Pass(1);
  EXPECT_FALSE(archiver_->saw_all_groups());
}

TEST_F(ArchiveRescueTest, GoesOnThroughARescueAndThenTakesABackup) {
  Lose();
  Pass(3);
  Abandon();
  Pass(4);
  ExpectStaleAt(archived_);
  FillSlots(kHalf, kThreeQuarters);
  Restart();
  Pass(6);
  EXPECT_TRUE(last_error_.ok()) << last_error_;
  ExpectStaleAt(archived_);
  const Point part = Find({.allow_stale = true}).value();
  EXPECT_EQ(part.groups.size(), 3);
  EXPECT_EQ(part.groups.back().slots.size(), kHalf / 2);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_EQ(Find()->mark.time_ms(), last_whole_ms_);

  FillSlots(kThreeQuarters, shard::kSlots);
  Finish();
  Pass(2);
  EXPECT_TRUE(Gives({}, cluster_.Served())) << "even before the backup";
  EXPECT_EQ(BackUpIfNeeded(), "group 3 is new");
  Pass(2);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  PruneTo(3600);
  ASSERT_EQ(Windows().size(), 2);
  EXPECT_EQ(Windows()[0].to_ms, last_whole_ms_);
  ExpectWindowsRestore(3);
  PruneTo(0);
  EXPECT_THAT(Objects("log/2/"), ::testing::IsEmpty());
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(ArchiveRescueTest, IgnoresAnOldMajorityThatIsBack) {
  Abandon();
  Write(2, "after-the-end");
  Pass(3);
  ExpectStaleAt(archived_);
}

TEST_F(ArchiveRescueTest, DoesNotWaitForLogThatIsLost) {
  Write(2, "never-fetched");
  ASSERT_TRUE(archiver_->TakeMark().ok());
  Lose();
  Pass(3);
  EXPECT_FALSE(last_error_.ok()) << "the group may still return";
  Abandon();
  Pass(1);
  const int64_t before_ms = Now();
  Pass(3);
  EXPECT_EQ(Now() - before_ms, 3000) << "it has paused to ask the group again";
  EXPECT_TRUE(last_error_.ok()) << last_error_;
  ExpectStaleAt(archived_);
  EXPECT_EQ(metrics_.gaps.Value(), 0);
}

TEST_F(ArchiveRescueTest, TakesTheLastEntriesFromASurvivor) {
  Write(2, "not-fetched-yet");
  const uint64_t marked = End(2);
  ASSERT_TRUE(archiver_->TakeMark().ok());
  cluster_.down = {"2.0", "2.1"};
  Abandon();
  Pass(3);
  ExpectStaleAt(marked);
}

TEST_F(ArchiveRescueTest, ABackupThatIsAheadOfTheArchiveGivesTheLostGroup) {
  Write(2, "only-in-the-backup");
  BackUp();
  const uint64_t backed_up = End(2);
  Lose();
  Abandon();
  Pass(3);
  ExpectStaleAt(backed_up);
  PruneTo(0);
  ExpectStaleAt(backed_up);
}

TEST_F(ArchiveRescueTest, TheLostGroupsNewestStateOutlastsHoursRestartsAndPrunes) {
  Lose();
  for (int hour = 0; hour < 3; ++hour) {
    clock_.Advance(std::chrono::hours(1));
    Restart();
    Pass(6);
    EXPECT_EQ(BackUpIfNeeded(), "");
    PruneTo(60);
    ExpectStaleAt(archived_);
  }
  // The other group's log is cut, so a chain begins that can get no backup.
  Write(1, "cut");
  cluster_.group(1).cut = End(1);
  Pass(6);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_EQ(BackUpIfNeeded(), "");
  PruneTo(0);
  EXPECT_EQ(IndexOf(Find({.allow_stale = true}).value().mark, 2), archived_);
  EXPECT_TRUE(Restored({.allow_stale = true}, 1).ok());
}

TEST_F(ArchiveRescueTest, ARescueIntoASpareGroupIsFollowedByABackupToo) {
  cluster_.AddGroup();
  BackUp();
  Lose();
  Abandon();
  FillSlots(kHalf, shard::kSlots);
  Pass(1);
  EXPECT_EQ(BackUpIfNeeded(), "");
  Finish();
  EXPECT_EQ(BackUpIfNeeded(), "group 2 was recovered from quorum loss");
  EXPECT_EQ(BackUpIfNeeded(), "");
}

TEST_F(ArchiveRescueTest, CreateSaysAtOnceWhyItCannot) {
  Abandon();
  const absl::Status refusal = Create().status();
  EXPECT_TRUE(absl::IsFailedPrecondition(refusal)) << refusal;
  EXPECT_THAT(std::string(refusal.message()),
              ::testing::HasSubstr("group 2 is in quorum-loss recovery"));
  EXPECT_LT(Now() - last_whole_ms_, 1000);
}

}  // namespace
}  // namespace kdb::backup
