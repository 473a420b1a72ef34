// Spreads slots over groups by their weights. It is a pure function; README.md has its steps.
#pragma once

#include <cstdint>
#include <span>

#include "pkg/balance/weights.h"
#include "pkg/shard/rebalance.h"

namespace kdb::balance {

// Returns the new owners. Each group gets a slot, as far as the pins allow. The result is `owners`
// if they are exactly `gids`, and no score would fall by a tenth.
// `gids` is ascending, and has 1 to kSlots distinct groups. They own the `pinned` slots, which
// stay.
shard::SlotGroups PlanByWeight(const Shares& shares, const shard::SlotGroups& owners,
                               std::span<const uint64_t> gids, const shard::SlotMask& pinned);

// True if each of the ascending `gids` owns a slot, and they own all.
bool UsesExactly(const shard::SlotGroups& owners, std::span<const uint64_t> gids);

}  // namespace kdb::balance
