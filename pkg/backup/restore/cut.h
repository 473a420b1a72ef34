// Finds the place in each group's log for a time between two marks (FORMAT.md).
#pragma once

#include <cstdint>

#include "pkg/backup/stored_log.h"

namespace kdb::backup {

// Returns a mark that has every write acknowledged before `time_ms`, and whole transactions. A
// group whose place is between its two marks has no fingerprint there. `before` has ended by
// `time_ms`, and `after` has not begun. ABORTED says why the place is not certain.
absl::StatusOr<backuppb::Mark> CutBetween(const backuppb::Mark& before, const backuppb::Mark& after,
                                          int64_t time_ms, StoredLog& log);
// Whether the two marks alone show that the place is certain for every time between them.
bool CanCutAnywhere(const backuppb::Mark& before, const backuppb::Mark& after);

}  // namespace kdb::backup
