// Words the answer of an op whose deadline has passed.
#pragma once

#include "pkg/routing/groups.h"
#include "pkg/routing/shard_op.h"
#include "pkg/routing/slot_routes.h"

namespace kdb::routing {

// Returns -UNKNOWN if the op may have been executed. Otherwise -TIMEOUT names what it waited for.
Reply TimeoutReply(const ShardOp& op, const SlotRoutes& routes, const Groups& groups,
                   Clock::Duration deadline);

}  // namespace kdb::routing
