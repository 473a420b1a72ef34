// Plans an even spread of the slots over a list of groups. Meta logs the plan, and kdbctl shows it.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "pkg/shard/slot.h"

namespace kdb::shard {

// The group of each slot; 0: it has none.
using SlotGroups = std::array<uint64_t, kSlots>;
using SlotMask = std::bitset<kSlots>;

struct PlannedMove {
  uint64_t from = 0;  // 0: the slots have no owner
  uint64_t to = 0;
  std::vector<Slot> slots;  // ascending

  friend bool operator==(const PlannedMove&, const PlannedMove&) = default;
};

// Afterwards `gids` own all slots, and their shares differ by at most one. No such plan moves fewer
// slots. A group gives away its highest slots, so slot 0, which scripts without keys follow, moves
// only when its group is left out. The moves are ordered by (from, to).
// `gids` has 1 to kSlots distinct groups, in any order.
std::vector<PlannedMove> PlanRebalance(const SlotGroups& owners, std::span<const uint64_t> gids);

// The owners after such a plan, if the `fixed` slots stay. Those belong to groups in `gids`.
SlotGroups EvenLayout(const SlotGroups& owners, std::span<const uint64_t> gids,
                      const SlotMask& fixed);
// Gives each group the number of slots that `shares` has for it, and moves as few as possible. The
// shares add up to kSlots, and each includes its group's `fixed` slots.
SlotGroups DealSlots(SlotGroups owners, std::map<uint64_t, size_t> shares, const SlotMask& fixed);
// Ordered by (from, to).
std::vector<PlannedMove> MovesBetween(const SlotGroups& before, const SlotGroups& after);

}  // namespace kdb::shard
