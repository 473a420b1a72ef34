// Deletes keys of a cache that is above its limit. It is a logged background step.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

struct EvictionStep {
  uint64_t max_keys = 0;
  uint64_t budget_bytes = 0;  // it ends after the key that takes its memory this far
  // The leader has found this key larger than the limit. The step takes only this key, if the
  // policy allows that.
  std::optional<std::string> oversized = {};
  // Earlier expiries come after the later ones. A step that begins where the last one ended need
  // not pass the tombstones of all earlier steps.
  int64_t from_ms = 0;
};

struct Evictions {
  uint64_t keys = 0;
  int64_t reached_ms = 0;  // the expiry of the last key; 0: it came from the scan index
};

// Evicts until the size in the database's record is within the limit, and updates the record. It
// takes expired keys, and then random keys by the policy (FORMAT.md, "Limits"). It does nothing
// unless the record says that the database evicts, or while expiry is held.
// The database's slots are owned and have no lock.
absl::StatusOr<Evictions> Evict(Environment& env, uint8_t database, const EvictionStep& step,
                                OnDueKeys on_due);

}  // namespace kdb::exec
