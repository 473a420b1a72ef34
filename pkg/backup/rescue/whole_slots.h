// Takes what is whole out of a state with damaged tables.
#pragma once

#include "absl/status/statusor.h"
#include "pkg/rescue/findings.h"
#include "pkg/storage/engine.h"

namespace kdb::backup {

// The item of Damage::lacks for loans and decisions.
inline constexpr char kLedgerRecords[] = "its open transactions across groups";

// Copies into the empty `to` all that a fill reads. A slot with a damaged record becomes absent,
// and keeps its epoch. Sets `slots` and `lacks` of the result. DATA_LOSS: the system record is
// damaged.
absl::StatusOr<rescue::Damage> CopyWholeSlots(const storage::Engine& from, storage::Engine& to);

}  // namespace kdb::backup
