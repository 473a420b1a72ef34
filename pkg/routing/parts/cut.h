// Cuts a command into parts for several groups, or into steps.
#pragma once

#include <cstddef>
#include <vector>

#include "pkg/routing/shard_op.h"
#include "pkg/routing/slot_routes.h"

namespace kdb::routing {

// Whether the op writes more keys than others should wait for. It is then cut into steps.
bool IsWide(const ShardOp& op);
// Whether the op is an MSET, an MGET or their like, and small enough to be atomic across groups.
bool MayBeAtomic(const ShardOp& op);

// Returns an op that shares the client, the number and the mode of `whole`.
OpPtr NewPart(const ShardOp& whole);
// Returns a part for each group that has some of the op's keys or slots; several if it is wide.
// The parts answer in the op's place. The reply is an error beyond `max_reply_bytes`.
std::vector<OpPtr> CutByGroup(ShardOp& op, const SlotRoutes& routes, size_t max_reply_bytes);

}  // namespace kdb::routing
