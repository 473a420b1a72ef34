// The apply levels of the catalog. Those of shard groups are in pkg/base/apply_levels.h. A released
// level never changes: a new command or another result needs the next one.
#pragma once

#include <cstdint>

#include "pkg/shard/cluster_role.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::meta {

// A cluster has this level at its birth.
inline constexpr uint32_t kBirthLevel = 1;
// The level that brings moves, SetGroups, and the catalog's list of retired groups.
inline constexpr uint32_t kMovesLevel = 2;
// The level that brings users.
inline constexpr uint32_t kUsersLevel = 3;
// The level that brings `recover`.
inline constexpr uint32_t kRecoveryLevel = 3;
// The level that brings rescues.
inline constexpr uint32_t kRescueLevel = 4;
// The level that brings remembered commands.
inline constexpr uint32_t kRememberLevel = 5;
// The level that brings plans by weight, pins and the balancer.
inline constexpr uint32_t kBalanceLevel = 6;
// The level that brings the catalog's note of backups.
inline constexpr uint32_t kBackupNoteLevel = 8;
// The level that brings demotions and standbys.
inline constexpr uint32_t kRoleLevel = shard::kRoleLevel;

// The newest level that this program applies.
inline constexpr uint32_t kApplyLevel = shard::kFinalized.meta;

}  // namespace kdb::meta
