// Says which limits a database may get.
#pragma once

#include <cstdint>

#include "absl/status/status.h"

namespace kdb::shard {

inline constexpr uint32_t kLastDatabase = 15;
// A smaller limit most likely lacks its unit.
inline constexpr uint64_t kLeastLimitBytes = 1 << 20;
inline constexpr uint64_t kMostLimitBytes = uint64_t{1} << 60;

// Which keys a cache evicts. The values are stored, and equal those of limitspb::Eviction.
enum class Eviction : uint8_t {
  kExpiringFirst = 0,  // keys without an expiry go last
  kAny = 1,
  kOnlyExpiring = 2,  // without such keys, the database is full
};

// Orders the policies by the keys that they endanger. A change to a higher rank needs a
// confirmation.
constexpr int EvictionRank(bool evicts, Eviction eviction) {
  if (!evicts) return 0;
  return eviction == Eviction::kOnlyExpiring ? 1 : eviction == Eviction::kExpiringFirst ? 2 : 3;
}
// The same for a limitspb::Change or a limitspb::Database.
constexpr int EvictionRank(const auto& limit) {
  return EvictionRank(limit.evicts(), static_cast<Eviction>(limit.eviction()));
}

// INVALID_ARGUMENT names the cause. With `max_bytes` 0, these check only the database's number.
absl::Status CheckLimit(uint64_t database, uint64_t max_bytes = 0);
// It also accepts database 0, which only a standalone limits.
inline absl::Status CheckStandaloneLimit(uint64_t database, uint64_t max_bytes = 0) {
  return CheckLimit(database == 0 ? kLastDatabase : database, max_bytes);
}

}  // namespace kdb::shard
