#include "pkg/raft/health.h"

#include <gtest/gtest.h>

namespace kdb::raft {
namespace {

class HealthTest : public ::testing::Test {
 protected:
  static constexpr Vitals kPeer = {.applied = 9, .delay = {.ms = 2}};

  Sickness After(int ms) {
    for (int i = 0; i < ms; i += 50) health_.Tick(now_ += 50'000, facts_);
    return health_.vitals().sickness;
  }
  void YieldForSlowness() {
    facts_.delay.ms = 300;
    After(5000);
    health_.NoteYield();
    facts_.leads = false;
  }

  Micros now_ = 0;
  Health health_{1'000'000};
  Health::Facts facts_{.leads = true, .applied = 5, .best = kPeer};
};

TEST_F(HealthTest, OnlyALongAndLastingDelayIsSlow) {
  facts_.delay.ms = 300;
  EXPECT_EQ(After(4950), Sickness::kNone);
  facts_.delay.ms = 100;
  EXPECT_EQ(After(9000), Sickness::kNone);
  facts_.delay.ms = 300;
  EXPECT_EQ(After(4950), Sickness::kNone);
  EXPECT_EQ(After(50), Sickness::kSlow);
  EXPECT_EQ(SicknessReason(health_.vitals()), "a log sync takes 300 ms");
  EXPECT_TRUE(health_.ShouldYieldTo(kPeer));
  EXPECT_FALSE(health_.ShouldYieldTo({.applied = 9, .yielded_ms = 61}));
}

TEST_F(HealthTest, OnlyALastingDelayOfThePeersEndsSlowness) {
  facts_.delay.ms = 300;
  After(5000);
  facts_.best.delay.ms = 61;
  EXPECT_EQ(After(1000), Sickness::kSlow);
  EXPECT_EQ(After(4000), Sickness::kNone);
}

TEST_F(HealthTest, OnePauseIsNoSickness) {
  facts_.could_apply = true;
  After(100);
  now_ += 60'000'000;
  facts_.delay = {60'000, Delay::kCpu};
  EXPECT_EQ(After(1000), Sickness::kNone);
}

TEST_F(HealthTest, AYieldIsReportedForTenMinutes) {
  YieldForSlowness();
  facts_.delay.ms = 120;
  After(599'000);
  EXPECT_EQ(health_.vitals().yielded_ms, 300u);
  After(1000);
  EXPECT_EQ(health_.vitals().yielded_ms, 0u);
}

TEST_F(HealthTest, ADelayThatOutlastsTheLeadershipIsNotBlamedOnLoad) {
  YieldForSlowness();
  After(15'000);
  EXPECT_EQ(health_.vitals().yielded_ms, 1u);
}

TEST_F(HealthTest, AMemberIsStuckOnlyBehindAPeerThatMoves) {
  facts_.could_apply = true;
  facts_.best.applied = 0;
  EXPECT_EQ(After(60'000), Sickness::kNone);
  EXPECT_EQ(health_.vitals().applied, 0u);
  facts_.best = kPeer;
  EXPECT_EQ(After(3000), Sickness::kStuck);
  facts_.best = kNoPeer;
  EXPECT_EQ(After(1000), Sickness::kStuck);
  ++facts_.applied;
  EXPECT_EQ(After(50), Sickness::kNone);
}

TEST_F(HealthTest, TheWaitForACommitDoublesUntilOneSucceeds) {
  facts_.could_commit = true;
  for (const int limit : {5000, 10'000, 20'000, 5000}) {
    facts_.leads = true;
    After(limit - 50);
    EXPECT_FALSE(health_.IsCutOff());
    After(50);
    EXPECT_TRUE(health_.IsCutOff());
    health_.NoteYield();
    facts_.leads = false;
    EXPECT_EQ(After(50), Sickness::kCutOff);
    health_.Tick(now_, {.has_committed = limit == 20'000});
  }
  EXPECT_EQ(After(60'000), Sickness::kNone);
}

TEST_F(HealthTest, ALargeEntryGetsMoreTime) {
  facts_.could_commit = true;
  facts_.uncommitted_bytes = 32 << 20;
  After(12'950);
  EXPECT_FALSE(health_.IsCutOff());
  facts_.uncommitted_bytes = 64 << 20;
  After(50);
  EXPECT_TRUE(health_.IsCutOff());
}

TEST_F(HealthTest, AHungReadIsNeitherLoadNorASlowLog) {
  facts_.delay = {5000, Delay::kRead};
  After(5000);
  health_.NoteYield();
  EXPECT_EQ(health_.vitals().yielded_ms, 1u);
  EXPECT_TRUE(health_.IsQuick(health_.vitals()));
  EXPECT_FALSE(health_.IsQuick({.delay = {5000, Delay::kSync}}));
}

}  // namespace
}  // namespace kdb::raft
