// The keys that an op names.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// Visits the keys of the op's commands and watches, some perhaps twice. The op is not answered.
void ForEachKey(const ShardOp& op,
                absl::FunctionRef<void(std::string_view key, uint8_t database)> visit);

}  // namespace kdb::routing
