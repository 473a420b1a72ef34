// Plans an even spread of the slots over a list of groups. Meta logs the plan, and kdbctl shows it.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "pkg/shard/slot.h"

namespace kdb::shard {

// The group of each slot; 0: it has none.
using SlotGroups = std::array<uint64_t, kSlots>;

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

}  // namespace kdb::shard
