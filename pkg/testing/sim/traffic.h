// Measures meta's traffic in a simulated cluster of many groups, each of three servers.
#pragma once

#include <string>

#include "absl/status/statusor.h"

namespace kdb::sim {

// Half of the groups own the slots at first. It measures ten idle seconds, then a rebalance over
// all groups, and returns a table. `groups`: 2 to 1024. DEADLINE_EXCEEDED: a phase did not end.
absl::StatusOr<std::string> MeasureTraffic(int groups);

}  // namespace kdb::sim
