// Brings the changes of a committed run into a lender's state.
#pragma once

#include "absl/status/statusor.h"
#include "pkg/kv/entry_executor.h"
#include "pkg/storage/overlay.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// False: the outcome is damaged or does not fit the loan, and nothing has changed. An error is the
// engine's. The caller ends the loan in the same write, so differences of counts are added once.
absl::StatusOr<bool> StoreOutcome(const wire::Outcome& outcome, const Loan& loan, GroupState& state,
                                  storage::Overlay& writer);

}  // namespace kdb::kv
