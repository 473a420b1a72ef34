// Deletes expired fields of hashes. The field expiry index has one record for each hash, with the
// earliest time of its fields (FORMAT.md).
#pragma once

#include <cstddef>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// Tells `bounds` when the slot's next field expires: after a start, and when it becomes owned.
absl::Status LookForFieldExpiries(const storage::Reader& reader, shard::Slot slot,
                                  ExpiryBounds& bounds);

// Deletes up to `limit` expired fields in the owned slots, beginning at slot `*from`. A hash whose
// fields have all expired counts as one, and large fields count as several. Returns the count,
// or `limit` if it stopped at `budget_bytes` (DeleteExpired). `*from` becomes the slot after the
// last one that it has visited.
absl::StatusOr<size_t> DeleteDueFields(Environment& env, size_t limit, size_t budget_bytes,
                                       shard::Slot* from);

}  // namespace kdb::exec
