// Tells damage in the engine's own files from other damage. It says nothing against the member's
// Raft log, its votes, or the records that the engine can still read.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "pkg/base/damage.h"

namespace kdb::storage {

inline constexpr char kTableDamagePayload[] = "kdb-table-damage";

// Returns a DamageError with a second mark. WithContext keeps both.
inline absl::Status TableDamageError(std::string_view message) {
  absl::Status status = DamageError(message);
  status.SetPayload(kTableDamagePayload, absl::Cord());
  return status;
}

inline bool IsTableDamage(const absl::Status& status) {
  return status.GetPayload(kTableDamagePayload).has_value();
}

}  // namespace kdb::storage
