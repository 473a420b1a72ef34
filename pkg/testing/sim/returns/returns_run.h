// A run in which machines return after a recovery or a rescue, and get one contact (../README.md).
#pragma once

#include "pkg/testing/sim/simulation.h"

namespace kdb::sim {

Report RunWithReturns(const Scenario& scenario, bool print_trace);

}  // namespace kdb::sim
