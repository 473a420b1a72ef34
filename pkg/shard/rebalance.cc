#include "pkg/shard/rebalance.h"

#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "pkg/base/check.h"

namespace kdb::shard {
namespace {

// How many slots each listed group will have. The larger shares go to the groups that have most.
std::map<uint64_t, size_t> EvenShares(const SlotGroups& owners, std::span<const uint64_t> gids,
                                      const SlotMask& fixed) {
  std::map<uint64_t, size_t> held, shares;
  for (Slot slot = 0; slot < kSlots; ++slot) {
    ++held[owners[slot]];
    if (fixed[slot]) ++shares[owners[slot]];
  }
  const auto rank = [&](uint64_t gid) { return std::tuple(shares[gid], kSlots - held[gid], gid); };
  std::set<std::tuple<size_t, size_t, uint64_t>> queue;
  for (uint64_t gid : gids) queue.insert(rank(gid));
  for (size_t dealt = fixed.count(); dealt < kSlots; ++dealt) {
    const uint64_t gid = std::get<2>(*queue.begin());
    queue.erase(queue.begin());
    ++shares[gid];
    queue.insert(rank(gid));
  }
  return shares;
}

}  // namespace

std::vector<PlannedMove> PlanRebalance(const SlotGroups& owners, std::span<const uint64_t> gids) {
  return MovesBetween(owners, EvenLayout(owners, gids, {}));
}

SlotGroups EvenLayout(const SlotGroups& owners, std::span<const uint64_t> gids,
                      const SlotMask& fixed) {
  KDB_CHECK(!gids.empty() && gids.size() <= kSlots, "a plan for {} groups", gids.size());
  std::map<uint64_t, size_t> shares = EvenShares(owners, gids, fixed);
  KDB_CHECK(shares.size() == gids.size() && !shares.contains(0),
            "a plan names a group twice, or 0");
  return DealSlots(owners, std::move(shares), fixed);
}

SlotGroups DealSlots(SlotGroups owners, std::map<uint64_t, size_t> shares, const SlotMask& fixed) {
  for (Slot slot = 0; slot < kSlots; ++slot) {
    if (fixed[slot]) --shares.at(owners[slot]);
  }
  std::vector<Slot> surplus;
  for (Slot slot = 0; slot < kSlots; ++slot) {
    if (fixed[slot]) continue;
    const auto owner = shares.find(owners[slot]);
    if (owner != shares.end() && owner->second > 0) {
      --owner->second;
    } else {
      surplus.push_back(slot);
    }
  }
  auto target = shares.begin();
  for (Slot slot : surplus) {
    while (target->second == 0) ++target;
    --target->second;
    owners[slot] = target->first;
  }
  return owners;
}

std::vector<PlannedMove> MovesBetween(const SlotGroups& before, const SlotGroups& after) {
  std::map<std::pair<uint64_t, uint64_t>, std::vector<Slot>> by_groups;
  for (Slot slot = 0; slot < kSlots; ++slot) {
    if (before[slot] != after[slot]) by_groups[{before[slot], after[slot]}].push_back(slot);
  }
  std::vector<PlannedMove> moves;
  moves.reserve(by_groups.size());
  for (auto& [groups, slots] : by_groups) {
    moves.push_back({.from = groups.first, .to = groups.second, .slots = std::move(slots)});
  }
  return moves;
}

}  // namespace kdb::shard
