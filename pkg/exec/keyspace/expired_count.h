// Counts the keys that a shard group has deleted because they expired. The count is replicated, so
// it survives restarts and fail-overs.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// Errors are the engine's, or DATA_LOSS for a damaged record.
absl::StatusOr<uint64_t> ExpiredCount(const Environment& env);
// Adds one. It does nothing below apply level 6.
absl::Status CountExpired(Environment& env);

}  // namespace kdb::exec
