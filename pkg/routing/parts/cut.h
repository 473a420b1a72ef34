// Cuts a command into parts for several groups, or into steps.
#pragma once

#include <cstddef>
#include <vector>

#include "pkg/routing/shard_op.h"
#include "pkg/routing/slot_routes.h"

namespace kdb::routing {

// Whether the op writes so many keys that its group may lack the memory. Only the group knows that,
// so the op is sent whole, and is cut into steps only if the group refuses it.
bool IsWide(const ShardOp& op);
// Whether the op is an MSET, an MGET or their like, and small enough to be atomic across groups.
bool MayBeAtomic(const ShardOp& op);

// Returns an op that shares the client, the number and the mode of `whole`.
OpPtr NewPart(const ShardOp& whole);
// Returns a part for each group that has some of the op's keys or slots; several if it takes steps.
// The parts answer in the op's place. The reply is an error beyond `max_reply_bytes`.
std::vector<OpPtr> CutByGroup(ShardOp& op, const SlotRoutes& routes, size_t max_reply_bytes);

}  // namespace kdb::routing
