#include "pkg/shard/goal.h"

#include <algorithm>
#include <set>

namespace kdb::shard {

SlotGroups LayoutOf(const SlotRanges& ranges) {
  SlotGroups layout{};
  for (const catalog::SlotRange& range : ranges) {
    for (uint32_t slot = range.first(); slot <= range.last() && slot < kSlots; ++slot) {
      layout[slot] = range.gid();
    }
  }
  return layout;
}

SlotRanges RangesOfLayout(const SlotGroups& layout) {
  SlotRanges ranges;
  for (Slot slot = 0; slot < kSlots; ++slot) {
    if (slot == 0 || layout[slot] != layout[slot - 1]) ranges.Add()->set_first(slot);
    ranges.rbegin()->set_last(slot);
    ranges.rbegin()->set_gid(layout[slot]);
  }
  return ranges;
}

SlotMask PinsWithin(const catalog::Catalog& catalog, const SlotGroups& owners,
                    std::span<const uint64_t> gids) {
  SlotMask pinned;
  for (uint32_t slot : catalog.balance().pinned()) {
    if (slot < kSlots && std::ranges::binary_search(gids, owners[slot])) pinned.set(slot);
  }
  return pinned;
}

bool HasGoalFor(const catalog::Catalog& catalog, std::span<const uint64_t> gids) {
  const SlotGroups goal = LayoutOf(catalog.balance().goal());
  return std::ranges::equal(std::set<uint64_t>(goal.begin(), goal.end()), gids);
}

SlotGroups GoalOf(const catalog::Catalog& catalog, const SlotGroups& owners,
                  std::span<const uint64_t> gids) {
  const SlotMask pinned = PinsWithin(catalog, owners, gids);
  if (!HasGoalFor(catalog, gids)) return EvenLayout(owners, gids, pinned);
  SlotGroups goal = LayoutOf(catalog.balance().goal());
  for (Slot slot = 0; slot < kSlots; ++slot) {
    if (pinned[slot]) goal[slot] = owners[slot];
  }
  return goal;
}

}  // namespace kdb::shard
