#include "pkg/balance/balancer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/balance/weights_test.h"

namespace kdb::balance {
namespace {

using Kind = Verdict::Kind;

// The options are the defaults. Moves take no time, and slots do not rest.
class BalancerTest : public ::testing::Test {
 protected:
  Verdict Watch(int minutes, const SlotWeights& weights) {
    situation_.measured = weights;
    Verdict verdict;
    for (int i = 0; i < minutes; ++i) {
      verdict = balancer_.Look(now_ += std::chrono::minutes(1), situation_);
      if (verdict.kind != Kind::kMove) continue;
      for (shard::Slot slot : verdict.relief.move.slots) {
        situation_.owners[slot] = verdict.relief.move.to;
      }
      balancer_.Interrupt();
      ++moves_;
    }
    return verdict;
  }

  Balancer balancer_{BalancerOptions()};
  Situation situation_{
      .owners = EvenOver(2), .fixed = {}, .room = {{1, 1e12}, {2, 1e12}, {3, 1e12}}};
  SteadyTime now_;
  int moves_ = 0;
};

TEST_F(BalancerTest, MovesTheNeighbourAfterTenMinutes) {
  const SlotWeights weights = WithDatabases({{1, kLoaded * 2}, {2, kLoaded * 2.2}});
  EXPECT_EQ(Watch(10, weights).kind, Kind::kWatching);
  EXPECT_THAT(Watch(1, weights).relief.move.slots, ::testing::ElementsAre(64));
  EXPECT_EQ(Watch(60, weights).kind, Kind::kBalanced);
}

TEST_F(BalancerTest, ActsOnlyAboveAFifthOverTheMean) {
  EXPECT_EQ(Watch(60, WithDatabases({{0, kLarge * 81}, {1, kLarge * 19}})).kind, Kind::kBalanced);
  EXPECT_EQ(moves_, 0);
  EXPECT_EQ(Watch(60, WithDatabases({{0, kLarge * 79}, {1, kLarge * 21}})).kind, Kind::kBalanced);
  EXPECT_EQ(moves_, 1);
  EXPECT_EQ(situation_.owners[64], 1u);
}

TEST_F(BalancerTest, BurstsAndInterruptionsStartTheWaitAgain) {
  for (int i = 0; i < 3; ++i) {
    Watch(9, EqualDatabases(2, kLoaded * 10));
    balancer_.Interrupt();
    Watch(9, EqualDatabases(2, kLoaded * 10));
    Watch(1, WithDatabases({{0, kLoaded}}));
  }
  EXPECT_EQ(moves_, 0);
}

TEST_F(BalancerTest, LeavesASmallIdleClusterAlone) {
  EXPECT_EQ(Watch(11, EqualDatabases(5, {1e6, 100, 2000})).kind, Kind::kTooSmall);
}

TEST_F(BalancerTest, ALoadBelowAFifthOfACoreIsNoOverload) {
  const auto watch = [this](double load) {
    return Watch(60, WithDatabases({{1, kLarge + Weight{.load = load}},
                                    {9, kLarge + Weight{.load = load / 4}}}))
        .kind;
  };
  EXPECT_EQ(watch(10'000), Kind::kBalanced);
  EXPECT_EQ(watch(190'000), Kind::kBalanced);
  EXPECT_EQ(watch(210'000), Kind::kSlotTooHeavy);
}

TEST_F(BalancerTest, ASmallLoadDoesNotKeepBytesFromMoving) {
  Watch(60,
        WithDatabases({{0, {.load = 10'000}}, {1, kLarge}, {2, kLarge}, {9, {.load = 194'000}}}));
  EXPECT_EQ(moves_, 1);
}

TEST_F(BalancerTest, NamesASlotThatIsTooHeavy) {
  const Verdict verdict = Watch(60, WithDatabases({{0, kLoaded}, {3, kLoaded * 9}}));
  EXPECT_EQ(verdict.kind, Kind::kSlotTooHeavy);
  EXPECT_EQ(verdict.slot, 192);
  EXPECT_EQ(moves_, 0);
}

TEST_F(BalancerTest, RespectsFixedSlotsAndDisks) {
  const SlotWeights weights = EqualDatabases(2, kLarge);
  situation_.fixed.set(64).set(128);
  EXPECT_EQ(Watch(11, weights).kind, Kind::kUneven);
  situation_.fixed.reset(64);
  situation_.room[2] = kLarge.bytes - 1;
  EXPECT_EQ(Watch(1, weights).kind, Kind::kUneven);
  situation_.room[2] = kLarge.bytes;
  EXPECT_THAT(Watch(1, weights).relief.move.slots, ::testing::ElementsAre(64));
}

TEST_F(BalancerTest, DoesNotOverfillTheFirstTarget) {
  situation_.owners = EvenOver(3);
  situation_.owners[shard::SlotOfDatabase(6)] = 1;
  EXPECT_EQ(Watch(120, EqualDatabases(6, kLarge)).kind, Kind::kBalanced);
  EXPECT_EQ(moves_, 2);
}

TEST_F(BalancerTest, DayAndNightDoNotSendSlotsBackAndForth) {
  for (int day = 0; day < 3; ++day) {
    moves_ = 0;
    Watch(12 * 60, WithDatabases({{0, kLoaded * 4}, {1, kLoaded * 2}}));
    Watch(12 * 60, WithDatabases({{0, kLoaded * 4}, {9, kLoaded * 2}}));
    EXPECT_EQ(moves_ > 0, day == 0) << day;
  }
}

TEST_F(BalancerTest, ASuccessorWatchesBeforeItMovesSlotsBack) {
  Balancer successor({}, {2});
  situation_.measured = EqualDatabases(2, kLoaded * 2);
  successor.Look(now_, situation_);
  EXPECT_EQ(successor.Look(now_ + std::chrono::hours(23), situation_).kind, Kind::kUneven);
  EXPECT_EQ(successor.Look(now_ + std::chrono::hours(24), situation_).kind, Kind::kMove);
}

}  // namespace
}  // namespace kdb::balance
