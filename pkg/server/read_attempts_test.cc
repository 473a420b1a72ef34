#include "pkg/server/read_attempts.h"

#include <gtest/gtest.h>

namespace kdb::server {
namespace {

using Attempt = ReadAttempts::Attempt;
using kv::OnMiss;
using wire::ReadLane;

constexpr ReadAttempts::Conditions kOnFastDisk{}, kOnSlowDisk{.disk_is_slow = true};

TEST(ReadAttemptsTest, AThreadWaitsForAFastDisk) {
  ReadAttempts attempts(ReadLane::kFirst, /*quick=*/true);
  EXPECT_EQ(attempts.Next(kOnFastDisk), (Attempt{ReadKind::kQuick, OnMiss::kGiveUp}));
  attempts.NoteMiss();
  EXPECT_EQ(attempts.Next(kOnFastDisk), (Attempt{ReadKind::kOther, OnMiss::kWaitIfFast}));
}

TEST(ReadAttemptsTest, TheFirstLaneSkipsColdOpsOnceTheDiskIsSlow) {
  ReadAttempts attempts(ReadLane::kFirst, /*quick=*/false);
  attempts.Next(kOnFastDisk);
  attempts.NoteMiss();
  EXPECT_EQ(attempts.Next(kOnSlowDisk), (Attempt{ReadKind::kOther, OnMiss::kSkipOp}));
  for (const OnMiss next : {OnMiss::kSkipOp, OnMiss::kSkipOp, OnMiss::kGiveUp, OnMiss::kWait}) {
    attempts.NoteMiss();
    EXPECT_EQ(attempts.Next(kOnSlowDisk).on_miss, next);
  }
}

TEST(ReadAttemptsTest, ALoneCommandIsNotSentBack) {
  ReadAttempts attempts(ReadLane::kFirst, /*quick=*/true);
  EXPECT_EQ(attempts.Next({true, true}), (Attempt{ReadKind::kQuick, OnMiss::kGiveUp}));
  attempts.NoteMiss();
  EXPECT_EQ(attempts.Next({true, true}), (Attempt{ReadKind::kOther, OnMiss::kGiveUp, true}));
}

TEST(ReadAttemptsTest, ACompleteBatchIsPrefetchedOnceAndWaitsInTheEnd) {
  ReadAttempts attempts(ReadLane::kComplete, /*quick=*/false);
  EXPECT_EQ(attempts.Next(kOnSlowDisk), (Attempt{ReadKind::kOther, OnMiss::kGiveUp, true}));
  attempts.NoteMiss();
  EXPECT_EQ(attempts.Next(kOnSlowDisk), (Attempt{ReadKind::kSlowDisk, OnMiss::kWait}));
}

TEST(ReadAttemptsTest, WalksAndLargeRepliesRunOnlyOnce) {
  ReadAttempts attempts(ReadLane::kWalks, /*quick=*/true);
  EXPECT_EQ(attempts.Next(kOnSlowDisk), (Attempt{ReadKind::kWalk, OnMiss::kWait, true}));
  attempts.NoteTooLarge();
  EXPECT_EQ(attempts.Next(kOnSlowDisk), (Attempt{ReadKind::kLarge, OnMiss::kWait}));
}

TEST(ReadAttemptsTest, TheIdOfAReadNamesItsLane) {
  EXPECT_EQ(wire::LaneOf(2), ReadLane::kComplete);
  EXPECT_EQ(wire::LaneOf(1'000'000'000'000), ReadLane::kComplete);
  EXPECT_EQ(wire::LaneOf(3), ReadLane::kWalks);
}

}  // namespace
}  // namespace kdb::server
