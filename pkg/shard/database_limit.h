// Says which limits a database may get.
#pragma once

#include <cstdint>

#include "absl/status/status.h"

namespace kdb::shard {

inline constexpr uint32_t kLastDatabase = 15;
// A smaller limit most likely lacks its unit.
inline constexpr uint64_t kLeastLimitBytes = 1 << 20;
inline constexpr uint64_t kMostLimitBytes = uint64_t{1} << 60;

// INVALID_ARGUMENT names the cause. With `max_bytes` 0, it checks only the database's number.
absl::Status CheckLimit(uint64_t database, uint64_t max_bytes = 0);

}  // namespace kdb::shard
