#include "pkg/balance/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "pkg/balance/weights_test.h"

namespace kdb::balance {
namespace {

using shard::SlotGroups;
using shard::SlotOfDatabase;
using ::testing::UnorderedElementsAre;

SlotGroups Planned(const SlotWeights& weights, const SlotGroups& owners, size_t groups,
                   const shard::SlotMask& pinned = {}) {
  return PlanByWeight(SharesOf(weights), owners, FirstGroups(groups), pinned);
}

std::vector<uint64_t> OwnersOfDatabases(const SlotGroups& owners, uint8_t count) {
  std::vector<uint64_t> gids;
  for (uint8_t database = 1; database <= count; ++database) {
    gids.push_back(owners[SlotOfDatabase(database)]);
  }
  return gids;
}

TEST(SharesTest, HashedKeysAndSmallOutliersAreNotHeavy) {
  Random random(1);
  SlotWeights weights = WithNoise(WithDatabases({{0, {2e7, 1e4, 2e4}}}), 0.9, random);
  weights[700] += {.bytes = 1e6, .load = 2e4, .keys = 1};
  weights[SlotOfDatabase(5)] += {.bytes = 1e5, .load = 1e3, .keys = 24};
  EXPECT_TRUE(SharesOf(weights).heavy.none());
  EXPECT_FALSE(SharesOf(weights).matter());
}

TEST(SharesTest, ManyKeysManyBytesOrMuchLoadMakeASlotHeavy) {
  for (const Weight& weight : {Weight{2e3, 0, 100}, Weight{5e6, 0, 1}, Weight{0, 6e4, 1}}) {
    SlotWeights weights{};
    weights[700] = weight;
    EXPECT_EQ(SharesOf(weights).heavy, shard::SlotMask().set(700));
  }
}

TEST(PlannerTest, FiveDatabasesGoToThreeGroupsAndTheCountsStayEven) {
  const SlotGroups after = Planned(EqualDatabases(5, {6e4, 0, 2000}), EvenOver(1), 3);
  EXPECT_THAT(OwnersOfDatabases(after, 5), UnorderedElementsAre(1, 1, 2, 2, 3));
  EXPECT_EQ(std::ranges::count(after, 3), 341);
}

TEST(PlannerTest, TwoDatabasesPartAlthoughTheCountsAreEven) {
  EXPECT_THAT(OwnersOfDatabases(Planned(EqualDatabases(2, kLoaded), EvenOver(2), 2), 2),
              UnorderedElementsAre(1, 2));
}

TEST(PlannerTest, ABusyDatabaseStaysAndItsNeighboursMove) {
  const SlotWeights weights = WithDatabases({{0, kLoaded}, {1, kLoaded}, {15, kLoaded * 2}});
  const SlotGroups after = Planned(weights, EvenOver(1), 2);
  EXPECT_EQ(after[SlotOfDatabase(15)], 1u);
  EXPECT_EQ(after[0], 1u);
  EXPECT_LT(WorstScore(weights, after), 1.01);
}

TEST(PlannerTest, BytesAndLoadAreBothSpread) {
  const SlotWeights weights =
      WithDatabases({{1, kLarge}, {2, kLarge}, {9, kLoaded}, {10, kLoaded}});
  EXPECT_LT(WorstScore(weights, Planned(weights, EvenOver(2), 2)), 1.01);
}

TEST(PlannerTest, ALittleOfOneFigureDoesNotOutweighMuchOfTheOther) {
  EXPECT_EQ(Planned(WithDatabases({{0, {3e11, 3e3, 1e9}}, {1, {1e3, 7e3, 5}}}), EvenOver(3), 3),
            EvenOver(3));
  EXPECT_EQ(Planned(WithDatabases({{0, {2e6, 2e6, 1e4}}, {1, {5e6, 0, 5}}}), EvenOver(3), 3),
            EvenOver(3));
}

TEST(PlannerTest, ASwapMendsAGreedyChoice) {
  const SlotWeights weights = WithDatabases(
      {{1, kLarge * 3}, {2, kLarge * 2}, {3, kLarge * 2}, {9, kLarge * 3}, {10, kLarge * 2}});
  EXPECT_LT(WorstScore(weights, Planned(weights, EvenOver(2), 2)), 1.01);
}

TEST(PlannerTest, AHugeSlotDoesNotHideTheSecondWorstGroup) {
  const SlotWeights weights = WithDatabases({{1, kLarge}, {2, kLarge}, {15, kLarge * 3}});
  EXPECT_THAT(OwnersOfDatabases(Planned(weights, EvenOver(3), 3), 2), UnorderedElementsAre(1, 2));
}

TEST(PlannerTest, AScaleInGivesTheDatabaseToTheLighterGroup) {
  const SlotGroups after = Planned(WithDatabases({{1, kLarge}, {11, kLarge}}), EvenOver(3), 2);
  EXPECT_EQ(after[SlotOfDatabase(11)], 2u);
  for (const auto& move : shard::MovesBetween(EvenOver(3), after)) EXPECT_EQ(move.from, 3u);
}

TEST(PlannerTest, AnyPlanUsesAllGroupsKeepsPinsAndIsFinal) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const auto draw = [&] { return kLarge * random.Fraction() + kLoaded * random.Fraction(); };
    SlotWeights weights = WithDatabases({{0, draw() * 4}});
    shard::SlotMask pinned;
    const SlotGroups before = EvenOver(1 + random.Uniform(6));
    const size_t groups = 1 + random.Uniform(8);
    for (uint64_t n = random.Uniform(30); n > 0; --n) {
      const uint64_t slot = random.Uniform(shard::kSlots);
      weights[slot] += draw();
      pinned[slot] = before[slot] <= groups && random.OneIn(8);
    }
    const SlotGroups after = Planned(weights, before, groups, pinned);
    ASSERT_TRUE(UsesExactly(after, FirstGroups(groups)));
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      ASSERT_TRUE(!pinned[slot] || after[slot] == before[slot]);
    }
    ASSERT_EQ(Planned(weights, after, groups, pinned), after);
    const SlotGroups counted = shard::EvenLayout(before, FirstGroups(groups), pinned);
    EXPECT_LE(WorstScore(weights, after) * kWorthMoving, WorstScore(weights, counted));
  }
}

}  // namespace
}  // namespace kdb::balance
