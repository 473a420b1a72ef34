// A client's scripts for different groups take turns, at a round trip each. Many share a round.
#pragma once

#include <cstddef>

#include "pkg/routing/groups.h"
#include "pkg/routing/scripts/script_hints.h"
#include "pkg/routing/shard_op.h"
#include "pkg/routing/slot_routes.h"

namespace kdb::routing {

// From this many changes of group on, a round is faster than turns.
inline constexpr size_t kChangesOfBurst = 8;
// A script with undeclared keys needs several runs there.
inline constexpr size_t kChangesOfBurstWithMisses = 64;

// Whether the op is a script or a transaction that waits for ops at other groups.
bool TakesTurns(const ShardOp& op);

// `first` takes turns, and is in kBehind. If the ops that wait there from it on change the group
// often enough, this gives them Crossing::kBurst and returns true.
bool MarkBurst(ShardOp& first, const SlotRoutes& routes, const Groups& groups, ScriptHints& hints);

}  // namespace kdb::routing
