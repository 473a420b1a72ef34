// A run in which clocks are wrong for long, and only TtlClient sends commands. The other clients
// would make its idle minutes costly, and their checks need clocks that agree in the end.
#pragma once

#include "pkg/testing/sim/scenario.h"
#include "pkg/testing/sim/simulation.h"

namespace kdb::sim {

// Returns the scenario with the settings that its `clock_case` needs, drawn from its seed.
Scenario FitToClockCase(Scenario scenario);

Report RunClockCase(const Scenario& scenario, bool print_trace);

}  // namespace kdb::sim
