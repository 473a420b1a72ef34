// Decides what an op may touch beyond the slots that it names, and whether other clients act on it.
#pragma once

#include "pkg/routing/script_texts.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// Completes the footprint of a new op. It also tells `texts` of the op's scripts, and gives the op
// those that it names by digest. Without `texts`, a script may use any slot.
void CompleteFootprint(ShardOp& op, ScriptTexts* texts);

}  // namespace kdb::routing
