#include "pkg/raftnode/log_budget.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::raftnode {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr size_t kMiB = 1 << 20;
constexpr LogBudget::Options kOptions{.keep_bytes = 4 * kMiB,
                                      .hold_bytes = 8 * kMiB,
                                      .hold_entries = 1000,
                                      .flush_bytes = 2 * kMiB,
                                      .flush_interval = seconds(100)};

TEST(LogBudget, FlushIsDueByBytesApplied) {
  LogBudget budget(kOptions, {}, 0, seconds(0));
  EXPECT_FALSE(budget.ShouldFlush(seconds(1)));
  budget.Applied(10, 2 * kMiB - 1);
  EXPECT_FALSE(budget.ShouldFlush(seconds(1)));
  budget.Applied(11, 1);
  EXPECT_TRUE(budget.ShouldFlush(seconds(1)));
  budget.FlushBegan(seconds(1));
  EXPECT_FALSE(budget.ShouldFlush(seconds(1)));
}

TEST(LogBudget, FlushIsDueByWhatARestartWouldTake) {
  LogBudget budget(kOptions, {}, 0, seconds(0));
  budget.Applied(1, 10);
  budget.Spent(LogBudget::kMostReplay - milliseconds(1));
  EXPECT_FALSE(budget.ShouldFlush(seconds(1)));
  budget.Spent(LogBudget::kMostReplay);
  EXPECT_TRUE(budget.ShouldFlush(seconds(1)));
  budget.FlushBegan(seconds(1));
  budget.Applied(2, 10);
  EXPECT_FALSE(budget.ShouldFlush(seconds(2)));
}

TEST(LogBudget, FlushIsDueByTimeWhenThereIsSomethingNew) {
  LogBudget budget(kOptions, {}, 5, seconds(0));
  EXPECT_FALSE(budget.ShouldFlush(seconds(1000)));
  budget.Applied(6, 10);
  EXPECT_FALSE(budget.ShouldFlush(seconds(99)));
  EXPECT_TRUE(budget.ShouldFlush(seconds(100)));
  budget.FlushBegan(seconds(100));
  EXPECT_FALSE(budget.ShouldFlush(seconds(1000)));
}

TEST(LogBudget, FlushIsDueSoonOnAFullDisk) {
  LogBudget budget(kOptions, {}, 0, seconds(0));
  budget.SetDiskLevel(DiskLevel::kFull);
  EXPECT_FALSE(budget.ShouldFlush(seconds(50)));
  budget.Applied(1, 10);
  EXPECT_FALSE(budget.ShouldFlush(seconds(1)));
  EXPECT_TRUE(budget.ShouldFlush(LogBudget::kFlushIntervalWhenFull));
}

TEST(LogBudget, CountsTheBytesThatNoFlushHasCovered) {
  LogBudget budget(kOptions, {}, 0, seconds(0));
  for (raft::Index i = 1; i <= 10; ++i) budget.Appended(i, kMiB);
  EXPECT_EQ(budget.UnflushedBytes(), 10 * kMiB);
  budget.CutAfterFlush(3);
  EXPECT_EQ(budget.UnflushedBytes(), 7 * kMiB);
  budget.CutAfterFlush(9);
  EXPECT_EQ(budget.UnflushedBytes(), kMiB);
  budget.CutAfterFlush(10);
  EXPECT_EQ(budget.UnflushedBytes(), 0);
}

TEST(LogBudget, CutKeepsTheTailAndWhatIsNotPersisted) {
  LogBudget budget(kOptions, {}, 0, seconds(0));
  for (raft::Index i = 1; i <= 10; ++i) budget.Appended(i, kMiB);
  EXPECT_EQ(budget.CutAfterFlush(3), 3);
  EXPECT_EQ(budget.CutAfterFlush(3), 0);  // nothing new
  EXPECT_EQ(budget.CutAfterFlush(10), 6);
  budget.Appended(11, kMiB);
  EXPECT_EQ(budget.CutAfterFlush(11), 7);
}

// The members of a group that has been written to for long, as their leader sees them.
class HeldLog : public ::testing::Test {
 protected:
  HeldLog() {
    for (raft::Index i = 1; i <= 10; ++i) budget_.Appended(i, kMiB);
  }
  void Follow(const raft::ProgressStatus& other, int now = 0) {
    budget_.Follow({{.id = 1, .match = 10, .recent_active = true}, other}, seconds(now));
  }

  LogBudget budget_{kOptions, {}, 0, seconds(0)};
};

TEST_F(HeldLog, WhatAMemberLacksIsKeptUpToABound) {
  Follow({.id = 2, .match = 3, .recent_active = true});
  EXPECT_EQ(budget_.CutAfterFlush(10), 3);
  budget_.Appended(11, kMiB);
  EXPECT_EQ(budget_.CutAfterFlush(11), 0);
  budget_.Appended(12, kMiB);  // 9 MiB are behind the fourth
  EXPECT_EQ(budget_.CutAfterFlush(12), 4);
  Follow({.id = 2, .match = 7, .recent_active = true});
  EXPECT_EQ(budget_.CutAfterFlush(12), 7);
  Follow({.id = 2, .match = 12, .recent_active = true});
  EXPECT_EQ(budget_.CutAfterFlush(12), 8);
}

TEST_F(HeldLog, AFollowerKeepsWhatReadersLackUntilTheyAreDoneOrGone) {
  budget_.Keep(7, 2, seconds(0));
  budget_.Keep(8, 4, seconds(10));
  budget_.Follow({}, seconds(20));
  EXPECT_EQ(budget_.CutAfterFlush(10), 2);
  budget_.Follow({}, LogBudget::kGoneAfter);
  EXPECT_EQ(budget_.CutAfterFlush(10), 4);
  budget_.Keep(8, std::nullopt, LogBudget::kGoneAfter);
  budget_.Follow({}, LogBudget::kGoneAfter);
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
}

TEST_F(HeldLog, AReaderHoldsNothingOnAShortDisk) {
  budget_.Keep(7, 2, seconds(0));
  budget_.SetRoom(false);
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
}

// It fetches a snapshot, verifies it, is away for a moment to install it, and comes back.
TEST_F(HeldLog, StaysFromTheFirstWordOfASnapshotUntilItIsInstalled) {
  Follow({.id = 2, .match = 3, .state = raft::ProgressState::kSnapshot, .recent_active = true},
         100);
  EXPECT_EQ(budget_.CutAfterFlush(10), 3);
  Follow({.id = 2, .match = 3, .state = raft::ProgressState::kSnapshot}, 219);
  EXPECT_EQ(budget_.CutAfterFlush(10), 0);
  Follow({.id = 2, .match = 5, .recent_active = true}, 220);
  EXPECT_EQ(budget_.CutAfterFlush(10), 5);
}

// Of one that was heard of at 100 s last.
constexpr int kGoneAt = 100 + static_cast<int>(LogBudget::kGoneAfter / seconds(1));

TEST_F(HeldLog, StaysWhileAMemberIsAwayButNotForWhoDoesNotComeBack) {
  Follow({.id = 2, .match = 3, .recent_active = true}, 100);
  Follow({.id = 2, .match = 3}, 101);
  Follow({.id = 2, .match = 3}, kGoneAt - 1);
  EXPECT_EQ(budget_.CutAfterFlush(10), 3);
  Follow({.id = 2, .match = 3}, kGoneAt);
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
}

class AbsentMemberLog : public ::testing::Test {
 protected:
  AbsentMemberLog() {
    budget_.Follow({{.id = 2, .match = 3, .recent_active = true}}, seconds(0));
    for (raft::Index i = 1; i <= 9; ++i) budget_.Appended(i, kMiB);
    StayAway();
  }
  void StayAway() { budget_.Follow({{.id = 2, .match = 3}}, std::chrono::hours(24)); }

  LogBudget budget_{
      {.keep_bytes = kMiB, .hold_bytes = 20 * kMiB, .absent_bytes = 6 * kMiB}, {}, 0, seconds(0)};
};

TEST_F(AbsentMemberLog, StaysUpToItsOwnLimitAndThenGoesEntirely) {
  EXPECT_EQ(budget_.CutAfterFlush(9), 3);
  StayAway();
  EXPECT_EQ(budget_.Cut(), 0);
  budget_.Appended(10, kMiB);
  EXPECT_EQ(budget_.CutAfterFlush(10), 4);
  StayAway();
  EXPECT_EQ(budget_.Cut(), 9);
}

TEST_F(AbsentMemberLog, EndsWhereTheDiskFillsUp) {
  budget_.SetRoom(false);
  EXPECT_EQ(budget_.CutAfterFlush(9), 8);
}

TEST_F(HeldLog, OfANewLeaderStaysForWhoWasAwayWhenItBegan) {
  Follow({.id = 2, .match = 3}, 100);
  Follow({.id = 2, .match = 3}, kGoneAt - 1);
  EXPECT_EQ(budget_.CutAfterFlush(10), 3);
  Follow({.id = 2, .match = 3}, kGoneAt);
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
}

TEST_F(HeldLog, IsNotKeptForAMemberThatIsToBeReplaced) {
  Follow({.id = 2, .recent_active = true, .suspect = true});
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
}

TEST_F(HeldLog, IsNotKeptByWhoLeadsNoMore) {
  Follow({.id = 2, .match = 3, .recent_active = true});
  budget_.Follow({}, seconds(1));
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
}

// A slow member must not take the others' disks.
TEST_F(HeldLog, EndsWhereTheDiskFillsUp) {
  Follow({.id = 2, .match = 3, .recent_active = true});
  budget_.SetRoom(false);
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
}

TEST_F(HeldLog, IsNotLongerThanItsIndexMayBe) {
  Follow({.id = 2, .match = 3, .recent_active = true});
  budget_.Appended(11 + kOptions.hold_entries, kMiB);
  EXPECT_EQ(budget_.CutAfterFlush(11), 7);
}

TEST_F(HeldLog, IsAllThatStaysInTheDisksReserve) {
  Follow({.id = 2, .match = 8, .recent_active = true});
  budget_.SetRoom(false);
  EXPECT_EQ(budget_.CutAfterFlush(10), 6);
  budget_.SetDiskLevel(DiskLevel::kReserve);
  EXPECT_EQ(budget_.Cut(), 8);
}

// A flush would need the room that the log takes.
TEST_F(HeldLog, EndsWithoutAnotherFlush) {
  Follow({.id = 2, .match = 3, .recent_active = true});
  EXPECT_EQ(budget_.CutAfterFlush(5), 3);
  EXPECT_EQ(budget_.Cut(), 0);
  budget_.SetRoom(false);
  EXPECT_EQ(budget_.Cut(), 5);  // what was not persisted stays
  EXPECT_EQ(budget_.Cut(), 0);
}

TEST(LogBudget, LogOfBeforeTheStartIsCutBySegments) {
  const wal::Recovered log{
      .first_index = 50, .last_index = 100, .parts = {{80, 3 * kMiB}, {100, 3 * kMiB}}};
  LogBudget budget(kOptions, log, 100, seconds(0));
  EXPECT_EQ(budget.Cut(), 0);
  budget.Appended(110, kMiB);
  EXPECT_EQ(budget.Cut(), 80);
  budget.Appended(120, 3 * kMiB);
  EXPECT_EQ(budget.Cut(), 100);
}

// Less than keep_bytes are written between them.
TEST(LogBudget, RestartsDoNotPileUpLog) {
  MemoryFileSystem fs;
  const LogBudget::Options options{.keep_bytes = 300 << 10, .step_bytes = 10 << 10};
  raft::Index last = 0;
  for (int start = 0; start < 20; ++start) {
    wal::Recovered recovered;
    auto log = *wal::Wal::Open(fs, "/", {.segment_bytes = 64 << 10, .seed = 1}, &recovered);
    LogBudget budget(options, recovered, last, seconds(0));
    for (int i = 0; i < 10; ++i) {
      const raft::Entry entry{
          .index = ++last, .term = 1, .data = Payload(std::string(10 << 10, 'x'))};
      ASSERT_TRUE(log->Append({&entry, 1}, {}).ok());
      budget.Appended(last, raft::EntryBytes(entry));
    }
    ASSERT_TRUE(log->Sync().ok());
    const raft::Index cut = budget.CutAfterFlush(last);
    for (uint64_t left = UINT64_MAX; log->stats().segments < left;) {
      left = log->stats().segments;
      ASSERT_TRUE(log->CutPrefix(cut).ok());
    }
    const raft::Index kept = last + 1 - log->first_index();
    EXPECT_GE(kept, std::min<raft::Index>(last, 30));
    EXPECT_LE(kept, 40);
  }
}

TEST(LogBudget, IsCutInSteps) {
  LogBudget budget({.keep_bytes = 20, .step_bytes = 10, .flush_interval = seconds(1)}, {}, 0,
                   seconds(0));
  for (raft::Index i = 1; i <= 10; ++i) budget.Appended(i, 5);
  EXPECT_EQ(budget.CutAfterFlush(5), 4);
  EXPECT_EQ(budget.CutAfterFlush(10), 6);
}

TEST(LogBudget, TruncatedEntriesAreNoCutPoints) {
  LogBudget budget(kOptions, {}, 0, seconds(0));
  for (raft::Index i = 1; i <= 4; ++i) budget.Appended(i, kMiB);
  for (raft::Index i = 2; i <= 5; ++i) budget.Appended(i, kMiB);  // 2 to 4 are replaced
  EXPECT_EQ(budget.CutAfterFlush(5), 2);  // 4 by the places of those that were there before
}

}  // namespace
}  // namespace kdb::raftnode
