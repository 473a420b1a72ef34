// Audits all slots of one replica (exec::SlotAudit): every page has one owner, and counts add up.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "pkg/storage/engine.h"

namespace kdb::sim {

// Counts the records whose pages the expiry step deletes in the end.
struct Leftovers {
  uint64_t garbage = 0;
  uint64_t open_copies = 0;
};

// An error names the damage. The audit skips slots that are neither owned nor
// frozen, because a move may have copied or deleted only a part of them.
absl::StatusOr<Leftovers> AuditPages(const storage::Reader& state);

}  // namespace kdb::sim
