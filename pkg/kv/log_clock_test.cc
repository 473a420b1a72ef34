#include "pkg/kv/log_clock.h"

#include <gtest/gtest.h>

namespace kdb::kv {
namespace {

constexpr int64_t kTrueNoon = 1'700'000'000'000;  // true time when a test begins, ms
constexpr int64_t kHour = 3'600'000;

class FakeClock final : public Clock {
 public:
  Duration Monotonic() const override {
    return std::chrono::milliseconds(mono_ms) + std::chrono::microseconds(mono_us);
  }
  int64_t WallMillis() const override { return kTrueNoon + mono_ms - kMonoAtNoon + skew_ms; }

  static constexpr int64_t kMonoAtNoon = 5000;
  int64_t mono_ms = kMonoAtNoon;
  int64_t mono_us = 0;
  int64_t skew_ms = 0;  // of the wall clock from true time
};

// A leader and its peers' clocks, given as their skew from true time.
class LogClockTest : public ::testing::Test {
 protected:
  int64_t TrueNow() const { return kTrueNoon + clock_.mono_ms - FakeClock::kMonoAtNoon; }

  void HearPeers() {
    uint64_t id = 2;
    for (int64_t skew : peers_) log_clock_.OnPeerClock(id++, TrueNow() + skew);
  }
  // Lets time pass, hearing the peers every 100 ms. How far log time is ahead of true time then.
  int64_t Run(int64_t ms) {
    int64_t stamp = 0;
    for (int64_t end = clock_.mono_ms + ms; clock_.mono_ms < end;) {
      clock_.mono_ms += 100;
      HearPeers();
      int64_t next = log_clock_.Now();
      EXPECT_GE(next, stamp);
      stamp = next;
    }
    return stamp - TrueNow();
  }

  FakeClock clock_;
  LogClock log_clock_{clock_};
  std::vector<int64_t> peers_;
};

TEST_F(LogClockTest, ASingleMemberFollowsItsOwnClock) {
  log_clock_.Start(0, 1);
  EXPECT_EQ(log_clock_.Now(), kTrueNoon);  // a group that was just born
  EXPECT_EQ(Run(5000), 0);
}

TEST_F(LogClockTest, WithoutAMajorityOfClocksOnlyMonotonicTimePasses) {
  log_clock_.Start(kTrueNoon - kHour, 3);
  EXPECT_EQ(log_clock_.Now(), kTrueNoon - kHour);
  EXPECT_EQ(Run(2000), -kHour);
  EXPECT_FALSE(log_clock_.Synced());
  peers_ = {0, 0};
  EXPECT_EQ(Run(100), 0);
  EXPECT_TRUE(log_clock_.Synced());
}

TEST_F(LogClockTest, EntriesOfEarlierLeadersMoveIt) {
  log_clock_.Start(kTrueNoon, 1);
  log_clock_.NotBefore(kTrueNoon + 7000);
  EXPECT_EQ(log_clock_.Now(), kTrueNoon + 7000);
  clock_.mono_ms += 100;
  log_clock_.NotBefore(kTrueNoon + 7050);         // its own
  EXPECT_EQ(log_clock_.Now(), kTrueNoon + 7099);  // ahead of the clocks: slower by 1 per mille
}

TEST_F(LogClockTest, ALearnersClockDoesNotCount) {
  log_clock_.Start(kTrueNoon, 3);
  log_clock_.SetVoters({1, 2, 3});
  peers_ = {0, 0, kHour, kHour};  // of 2 to 5
  EXPECT_EQ(Run(2000), 0);
  EXPECT_EQ(log_clock_.SkewMs(), 0);
  // Two of them are promoted, and two that agreed go: the new majority's time is the group's.
  log_clock_.SetVoters({1, 4, 5});
  EXPECT_EQ(Run(100), kHour);
}

TEST_F(LogClockTest, ASilentPeerIsForgotten) {
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {2000, 2000};
  Run(100);
  peers_.clear();
  int64_t ahead = Run(11'000);
  clock_.skew_ms = 5000;
  EXPECT_EQ(Run(1000), ahead);  // our own jump moves nothing without the others
}

TEST_F(LogClockTest, OneFastPeerMovesNothing) {
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {0, kHour};
  EXPECT_EQ(Run(60'000), 0);
  EXPECT_EQ(log_clock_.SkewMs(), kHour);
}

TEST_F(LogClockTest, AFastLeaderMovesNothing) {
  clock_.skew_ms = kHour;
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {0, 0};
  EXPECT_EQ(Run(60'000), 0);
}

TEST_F(LogClockTest, AFastLeaderThatKnowsOneOtherMovesNothing) {  // the third member is down
  clock_.skew_ms = kHour;
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {0};
  EXPECT_EQ(Run(60'000), 0);
}

TEST_F(LogClockTest, ASlowLeaderDoesNotFreezeTime) {
  clock_.skew_ms = -kHour;
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {0, 0};
  EXPECT_EQ(Run(60'000), 0);
}

TEST_F(LogClockTest, AMinorityOfFiveMovesNothing) {
  log_clock_.Start(kTrueNoon, 5);
  peers_ = {0, 0, kHour, kHour};
  EXPECT_EQ(Run(10'000), 0);
  peers_ = {0, 0, -kHour, -kHour};
  EXPECT_EQ(Run(10'000), 0);
}

TEST_F(LogClockTest, ALeaderWhoseClocksDriftBuildsUpNoLagWhileAMemberIsDown) {
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {0};
  // The leader's clocks lose 0.05 %, so the right clock gains on them.
  while (peers_[0] < 3000) {
    ++peers_[0];
    Run(2000);
  }
  const int64_t before_ms = Run(100);
  peers_.push_back(peers_[0]);
  EXPECT_EQ(Run(100), before_ms);
}

TEST_F(LogClockTest, RunsFreelyWhereTheMedianMayBe) {  // two of five are down
  log_clock_.Start(kTrueNoon + 2000, 5);
  peers_ = {3000, 5000};
  EXPECT_EQ(Run(10'000), 2000);
  peers_ = {1000, 1500};  // three of five have not reached 2000
  EXPECT_EQ(Run(10'000), 1990);
}

TEST_F(LogClockTest, AMajorityStepsForward) {
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {5000, 7000};
  EXPECT_EQ(Run(100), 5000);
}

TEST_F(LogClockTest, ANewLeaderCatchesUpWithTheIdleTimeBefore) {
  log_clock_.Start(kTrueNoon - 10 * 60'000, 3);
  peers_ = {0, 0};
  EXPECT_EQ(Run(100), 0);
}

TEST_F(LogClockTest, TheFirstStampIsThatOfAMajority) {
  log_clock_.Start(kTrueNoon - kHour, 1);
  EXPECT_EQ(log_clock_.Now(), kTrueNoon);
  log_clock_.Start(kTrueNoon - kHour, 3);
  EXPECT_EQ(log_clock_.Now(), kTrueNoon - kHour);
  peers_ = {0};
  HearPeers();
  EXPECT_EQ(log_clock_.Now(), kTrueNoon);
}

TEST_F(LogClockTest, WithoutAnchorsTheClocksTellTheLengthOfAnElection) {
  log_clock_.Start(kTrueNoon - 800, 3);
  EXPECT_EQ(Run(100), -800);
  peers_ = {0, 0};
  EXPECT_EQ(Run(100), 0);
}

TEST_F(LogClockTest, SlewsForwardByOnePerMille) {
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {0, 0};
  EXPECT_EQ(Run(100), 0);
  peers_ = {500, 500};
  EXPECT_EQ(Run(100'000), 100);
  EXPECT_EQ(Run(500'000), 500);
  EXPECT_EQ(Run(1000), 500);
}

TEST_F(LogClockTest, NeverStepsBackButRunsSlower) {
  log_clock_.Start(kTrueNoon + 500, 3);
  peers_ = {0, 0};
  EXPECT_EQ(Run(100'000), 400);
  EXPECT_EQ(Run(500'000), 0);
  log_clock_.Start(kTrueNoon + kHour, 3);  // an hour ahead: still only 1 per mille
  int64_t ahead = log_clock_.Now() - TrueNow();
  EXPECT_EQ(Run(10'000), ahead - 10);
}

TEST_F(LogClockTest, SlewsWhenAskedMoreOftenThanItCanRound) {
  log_clock_.Start(kTrueNoon, 1);
  log_clock_.Now();
  clock_.skew_ms = 500;
  for (int i = 0; i < 1'000'000; ++i) {
    clock_.mono_us = (clock_.mono_us + 100) % 1000;
    if (clock_.mono_us == 0) ++clock_.mono_ms;
    log_clock_.Now();
  }
  EXPECT_EQ(log_clock_.Now(), TrueNow() + 100);
}

TEST_F(LogClockTest, AJumpingOwnClockIsOutvoted) {
  log_clock_.Start(kTrueNoon, 3);
  peers_ = {0, 0};
  Run(1000);
  for (int64_t skew : {kHour, -kHour, int64_t{0}, kHour}) {
    clock_.skew_ms = skew;
    EXPECT_EQ(Run(1000), 0);
  }
}

// As the members' medians are heard: each answer is under way for another while.
TEST_F(LogClockTest, JitterMakesNoCalendar) {
  log_clock_.Start(kTrueNoon + 900, 3);
  for (int i = 0; i < 600; ++i) {
    peers_ = {-(i * 37) % 80, -(i * 91) % 80};
    Run(100);
    EXPECT_TRUE(log_clock_.Calendar().right());
  }
  EXPECT_LT(log_clock_.AheadMs(), 1000);
}

TEST_F(LogClockTest, ACalendarTellsWhenLogTimeIsRight) {
  peers_ = {kHour, kHour};
  log_clock_.Start(kTrueNoon, 3);
  EXPECT_EQ(Run(100), kHour);
  EXPECT_TRUE(log_clock_.Calendar().right());  // as the clocks say
  EXPECT_EQ(log_clock_.AheadMs(), 0);

  peers_ = {0, 0};
  Run(100);
  EXPECT_NEAR(log_clock_.AheadMs(), kHour, 1);
  const int64_t soon = TrueNow() + 1'800'000;
  const int64_t soon_in_log = log_clock_.Calendar().LogOf(soon);
  // What was said of a time stays so, and comes true.
  while (TrueNow() < soon) {
    peers_ = {-(TrueNow() / 100 * 37) % 80, -(TrueNow() / 100 * 91) % 80};
    Run(1000);
    ASSERT_EQ(log_clock_.Calendar().LogOf(soon), soon_in_log);
  }
  EXPECT_NEAR(log_clock_.Now(), soon_in_log, 100);
}

TEST_F(LogClockTest, ANewCalendarWhenTheClocksAreSet) {
  log_clock_.Start(kTrueNoon + kHour, 3);
  peers_ = {0, 0};
  Run(100);
  EXPECT_NEAR(log_clock_.Calendar().LogOf(TrueNow()), TrueNow() + kHour, 2);
  peers_ = {-kHour, -kHour};
  Run(100);
  EXPECT_NEAR(log_clock_.Calendar().LogOf(TrueNow() - kHour), TrueNow() + kHour, 2);
  peers_ = {kHour, kHour};
  Run(100);
  EXPECT_TRUE(log_clock_.Calendar().right());
}

TEST_F(LogClockTest, TheCalendarEnds) {
  log_clock_.Start(kTrueNoon + 1100, 3);
  peers_ = {0, 0};
  Run(1'000'000);
  EXPECT_FALSE(log_clock_.Calendar().right());
  Run(110'000);
  EXPECT_TRUE(log_clock_.Calendar().right());
  EXPECT_EQ(log_clock_.AheadMs(), 0);
}

// Member 1 of three has just been elected. Its log ends with entry 70 of term 4, an hour ago.
class CreditTest : public LogClockTest {
 protected:
  // Anchors that say log time is `ahead_ms` ahead of true time.
  raft::LogTimeReading Proven(int64_t ahead_ms) const { return {4, 70, TrueNow() + ahead_ms}; }
  raft::LogTimeReading Rebooted(int64_t ahead_ms) const { return {0, 0, TrueNow() + ahead_ms}; }

  void Elect(const raft::LogTimeReading& own, size_t voters = 3) {
    log_clock_.Start(TrueNow() - kHour, voters, {.last_term = 4, .last_index = 70, .anchor = own});
  }
  void Answer(uint64_t peer, int64_t skew_ms, const raft::LogTimeReading& anchor) {
    log_clock_.OnPeerClock(peer, TrueNow() + skew_ms, anchor);
  }
  int64_t Ahead() { return log_clock_.Now() - TrueNow(); }
};

TEST_F(CreditTest, OneWrongClockChangesNothing) {
  for (const int64_t skew_ms : {int64_t{1000}, int64_t{-1000}, 8760 * kHour, -8760 * kHour}) {
    for (const bool own : {true, false}) {
      for (const bool rebooted : {true, false}) {
        const raft::LogTimeReading anchor = rebooted ? Rebooted(-3) : Proven(-3);
        clock_.skew_ms = own ? skew_ms : 0;
        Elect(anchor);
        Answer(2, own ? 0 : skew_ms, anchor);
        EXPECT_EQ(Ahead(), -3) << skew_ms << " " << own << " " << rebooted;
        Answer(3, 0, {});
        clock_.mono_ms += 1000;
        EXPECT_EQ(Ahead(), -2) << skew_ms << " " << own << " " << rebooted;
      }
    }
  }
}

TEST_F(CreditTest, TheHighestProvenAnchorWins) {
  Elect(Proven(-300));
  Answer(2, -kHour, Proven(-20));
  Answer(3, 0, Rebooted(0));
  EXPECT_EQ(Ahead(), -20);
}

TEST_F(CreditTest, OneProvenAnchorIsEnough) {
  clock_.skew_ms = -kHour;
  Elect({});
  Answer(2, 0, Proven(-5));
  EXPECT_EQ(Ahead(), -5);
  EXPECT_TRUE(log_clock_.Trusted());
}

TEST_F(CreditTest, AnAnchorThatIsOlderThanTheLogProvesNothing) {
  for (const auto& [term, index] : {std::pair<uint64_t, uint64_t>{3, 900}, {4, 69}}) {
    Elect(Proven(-400));
    Answer(2, 0, {term, index, TrueNow()});
    EXPECT_EQ(Ahead(), -400);
  }
}

TEST_F(CreditTest, WithoutProofAMajorityMustHaveReachedTheTime) {
  Elect(Rebooted(-400));
  Answer(2, 0, Rebooted(0));
  EXPECT_EQ(Ahead(), -400);
}

TEST_F(CreditTest, NoCreditPassesTheClocks) {
  for (const raft::LogTimeReading& anchor : {Proven(kHour), Rebooted(kHour)}) {
    Elect(anchor);
    Answer(2, 0, anchor);
    EXPECT_EQ(Ahead(), 0);
  }
}

TEST_F(CreditTest, ASmallLagIsSlewedAndALargeOneIsStepped) {
  peers_ = {0, 0};
  Elect(Proven(-900));
  EXPECT_EQ(Run(10'000), -890);
  Elect(Proven(-5000));  // most clocks have jumped
  EXPECT_EQ(Run(100), 0);
}

TEST_F(CreditTest, ALaterAnswerCreditsNothing) {
  Elect(Proven(-300));
  Answer(2, 0, {});
  EXPECT_EQ(Ahead(), -300);
  Answer(3, 0, Proven(0));
  clock_.mono_ms += 10;
  EXPECT_EQ(Ahead(), -300);
}

TEST_F(CreditTest, AGroupOfOneUsesItsOwnAnchor) {
  clock_.skew_ms = 800;
  Elect(Proven(0), 1);
  EXPECT_EQ(Ahead(), 0);
}

TEST_F(CreditTest, TimeIsInDoubtUntilTheClocksConfirmIt) {
  Elect({});
  Answer(2, -kHour / 2, {});
  EXPECT_EQ(Ahead(), -kHour / 2);
  EXPECT_FALSE(log_clock_.Trusted());
  Answer(3, 0, {});
  clock_.mono_ms += 10;
  EXPECT_EQ(Ahead(), 0);
  EXPECT_TRUE(log_clock_.Trusted());
}

TEST_F(CreditTest, NonsenseIsNoAnchor) {
  Elect({4, 70, INT64_MAX});
  Answer(2, 0, {4, 70, INT64_MIN});
  EXPECT_EQ(Ahead(), 0);
}

TEST_F(LogClockTest, NonsenseIsNotAClock) {
  log_clock_.Start(kTrueNoon, 3);
  log_clock_.OnPeerClock(2, 0);
  log_clock_.OnPeerClock(2, -1);
  log_clock_.OnPeerClock(3, INT64_MAX);
  clock_.skew_ms = kHour;
  clock_.mono_ms += 1000;
  EXPECT_EQ(log_clock_.Now(), kTrueNoon + 1000);
}

}  // namespace
}  // namespace kdb::kv
