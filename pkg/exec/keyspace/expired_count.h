// Counts the keys and the fields that a shard group has deleted because they expired. The counts
// are replicated, so they survive restarts and fail-overs.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// Errors are the engine's, or DATA_LOSS for a damaged record.
absl::StatusOr<uint64_t> ExpiredCount(const storage::Reader& reader);
absl::StatusOr<uint64_t> ExpiredFieldCount(const storage::Reader& reader);
// Adds one key. It does nothing below apply level 6.
absl::Status CountExpired(Environment& env);
// It does nothing below apply level 9.
absl::Status CountExpiredFields(Environment& env, uint64_t fields);

}  // namespace kdb::exec
