// Counts what happened in a run.
#pragma once

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/op_log.h"
#include "pkg/testing/sim/simulation.h"

namespace kdb::sim {

// The caller adds the figures that its faults and workloads keep.
Report ReportOf(const World& world, const Cluster& cluster, const OpLog& log);

}  // namespace kdb::sim
