// One run in which shard groups lose their majority and are rescued, while faults go on.
// ../README.md lists what must hold.
#pragma once

#include "pkg/testing/sim/simulation.h"

namespace kdb::sim {

// As Run, for a scenario with `rescue`.
Report RunWithRescue(const Scenario& scenario, bool print_trace);

}  // namespace kdb::sim
