// WATCH: which version of a key a client has seen, as a number that its proxy keeps until EXEC. The
// number comes from the replicated state alone, so a new leader knows it as well.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// Of a key that is there: 2 x the rev of its head; else 2 x the group's rev + 1.
absl::StatusOr<uint64_t> WatchVersion(const Environment& env, std::string_view key);

// Whether nobody has changed the key since it had `version`. False at times although nobody has: if
// the key was absent, and shares a note with a key that was deleted since (database.h).
absl::StatusOr<bool> Unchanged(const Environment& env, std::string_view key, uint8_t database,
                               uint64_t version);

// A key of the slot was deleted: as of `rev`.
inline void NoteDeletion(Environment& env, shard::Slot slot, uint64_t rev) {
  if (env.level >= kTransactionLevel) env.counts.NoteDeletion(slot, rev);
}

}  // namespace kdb::exec
