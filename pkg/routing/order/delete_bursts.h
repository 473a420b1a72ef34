// A client's deletes for different groups take turns, at a commit each. Many share a round.
#pragma once

#include <cstddef>

#include "pkg/routing/groups.h"
#include "pkg/routing/shard_op.h"
#include "pkg/routing/slot_routes.h"

namespace kdb::routing {

// A round takes three commits, so it is faster than turns from this many changes of group on.
inline constexpr size_t kChangesOfDeleteBurst = 4;

// Whether the op is a delete that may begin a burst.
bool MayLeadDeletes(const ShardOp& op);

// `first` may lead deletes, is in kBehind, and could go to a round now. The burst has the deletes
// that wait there from `first` on, and the ops that must wait for one of those. Other ops stay
// outside, so that the round does not lock their keys.
//
// If the burst changes the group often enough, this sends its ops to a round by their `crossing`,
// and returns true. A burst has only ops for which a round locks keys instead of slots.
bool MarkDeleteBurst(ShardOp& first, const SlotRoutes& routes, const Groups& groups);

}  // namespace kdb::routing
