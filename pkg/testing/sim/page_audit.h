// Audits all slots of one replica (exec::SlotAudit): every page has one owner, and counts add up.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "pkg/storage/engine.h"

namespace kdb::sim {

// Returns the number of garbage records, or the damage. It skips slots that are neither owned nor
// frozen, because a move may have copied or deleted only a part of them.
absl::StatusOr<uint64_t> AuditPages(const storage::Reader& state);

}  // namespace kdb::sim
