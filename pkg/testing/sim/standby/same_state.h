// Compares a promoted standby with a restore of the same point.
#pragma once

#include "absl/status/status.h"
#include "pkg/exec/executor.h"
#include "pkg/testing/sim/restored_cluster.h"

namespace kdb::sim {

// Both clusters have the same owners. Their records, counts, scripts and functions must be equal in
// every byte, or the result is DATA_LOSS.
//
// The `converted` slots come from groups whose log time was ahead. A standby converts their times
// by an earlier point than a restore, so expiry times may differ by some seconds there.
absl::Status CheckSameState(const RestoredCluster& promoted, const RestoredCluster& restored,
                            const exec::SlotSet& converted);

}  // namespace kdb::sim
