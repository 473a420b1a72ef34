// What an op needs: the keys that it names, and an apply level.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// Visits the keys of the op's commands and watches, some perhaps twice. The op is not answered.
void ForEachKey(const ShardOp& op,
                absl::FunctionRef<void(std::string_view key, uint8_t database)> visit);

// Returns the op's first command that a group at `level` does not know, or not with these options.
// Null if there is none.
const redis::Command* CommandAbove(const ShardOp& op, uint32_t level);

}  // namespace kdb::routing
