#include "pkg/shard/rebalance.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>

#include "pkg/base/random.h"

namespace kdb::shard {
namespace {

// Carries the plan out, and returns how many slots it moved.
size_t CarryOut(const std::vector<PlannedMove>& plan, SlotGroups& owners) {
  size_t moved = 0;
  for (const PlannedMove& move : plan) {
    EXPECT_NE(move.from, move.to);
    EXPECT_TRUE(std::is_sorted(move.slots.begin(), move.slots.end()));
    for (Slot slot : move.slots) EXPECT_EQ(std::exchange(owners[slot], move.to), move.from);
    moved += move.slots.size();
  }
  return moved;
}

size_t Held(const SlotGroups& owners, uint64_t gid) {
  return static_cast<size_t>(std::count(owners.begin(), owners.end(), gid));
}

// Every group can keep the small share, and as many as there are slots left over can keep one more.
size_t FewestMoves(const SlotGroups& owners, const std::vector<uint64_t>& gids) {
  const size_t share = kSlots / gids.size();
  size_t kept = 0;
  size_t above = 0;
  for (uint64_t gid : gids) {
    kept += std::min(Held(owners, gid), share);
    above += Held(owners, gid) > share ? 1 : 0;
  }
  return kSlots - kept - std::min(above, kSlots % gids.size());
}

TEST(RebalanceTest, ASecondGroupGetsTheUpperHalf) {
  SlotGroups owners;
  owners.fill(1);
  const std::vector<PlannedMove> plan = PlanRebalance(owners, std::vector<uint64_t>{2, 1});
  ASSERT_EQ(plan.size(), 1);
  EXPECT_EQ(plan[0].from, 1);
  EXPECT_EQ(plan[0].to, 2);
  EXPECT_EQ(FormatSlots(plan[0].slots), "512-1023");
}

TEST(RebalanceTest, AnyLayoutBecomesEvenWithTheFewestMoves) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const uint64_t groups = seed % 50 == 0 ? kSlots : 1 + random.Next() % 12;
    SlotGroups owners;
    for (uint64_t& gid : owners) {
      gid = std::min(random.Next() % (groups + 1), random.Next() % (groups + 1));
    }
    std::vector<uint64_t> gids = {groups};
    for (uint64_t gid = 1; gid < groups; ++gid) {
      if (seed % 100 == 0 || random.Next() % 3 != 0) gids.push_back(gid);
    }
    const size_t fewest = FewestMoves(owners, gids);
    const uint64_t first = owners[0];

    EXPECT_EQ(CarryOut(PlanRebalance(owners, gids), owners), fewest);

    size_t total = 0;
    for (uint64_t gid : gids) {
      EXPECT_LE(Held(owners, gid) - kSlots / gids.size(), 1);
      total += Held(owners, gid);
    }
    EXPECT_EQ(total, kSlots);
    EXPECT_EQ(owners[0] == first, std::find(gids.begin(), gids.end(), first) != gids.end());
    EXPECT_TRUE(PlanRebalance(owners, gids).empty());
  }
}

}  // namespace
}  // namespace kdb::shard
