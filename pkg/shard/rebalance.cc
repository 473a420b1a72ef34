#include "pkg/shard/rebalance.h"

#include <algorithm>
#include <map>
#include <utility>

#include "pkg/base/check.h"

namespace kdb::shard {
namespace {

// How many slots each listed group will have. The larger shares go to the groups that have most.
std::map<uint64_t, size_t> EvenShares(const SlotGroups& owners, std::span<const uint64_t> gids) {
  std::map<uint64_t, size_t> held;
  for (uint64_t gid : owners) ++held[gid];
  std::vector<uint64_t> by_size(gids.begin(), gids.end());
  std::sort(by_size.begin(), by_size.end(), [&held](uint64_t a, uint64_t b) {
    return std::pair(held[b], a) < std::pair(held[a], b);
  });
  std::map<uint64_t, size_t> shares;
  for (size_t i = 0; i < by_size.size(); ++i) {
    shares[by_size[i]] = kSlots / by_size.size() + (i < kSlots % by_size.size() ? 1 : 0);
  }
  return shares;
}

}  // namespace

std::vector<PlannedMove> PlanRebalance(const SlotGroups& owners, std::span<const uint64_t> gids) {
  KDB_CHECK(!gids.empty() && gids.size() <= kSlots, "a plan for {} groups", gids.size());
  std::map<uint64_t, size_t> room = EvenShares(owners, gids);
  KDB_CHECK(room.size() == gids.size() && !room.contains(0), "a plan names a group twice, or 0");
  std::vector<Slot> surplus;
  for (Slot slot = 0; slot < kSlots; ++slot) {
    const auto owner = room.find(owners[slot]);
    if (owner != room.end() && owner->second > 0) {
      --owner->second;
    } else {
      surplus.push_back(slot);
    }
  }
  std::map<std::pair<uint64_t, uint64_t>, std::vector<Slot>> by_groups;
  auto target = room.begin();
  for (Slot slot : surplus) {
    while (target->second == 0) ++target;
    --target->second;
    by_groups[{owners[slot], target->first}].push_back(slot);
  }
  std::vector<PlannedMove> moves;
  moves.reserve(by_groups.size());
  for (auto& [groups, slots] : by_groups) {
    moves.push_back({.from = groups.first, .to = groups.second, .slots = std::move(slots)});
  }
  return moves;
}

}  // namespace kdb::shard
