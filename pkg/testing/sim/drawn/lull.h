// A stretch without client batches, in which keys and fields expire while replicas restart and lag.
// Load hides a count that a replica carries from entry to entry, because each batch resets it.
#pragma once

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/drawn/table_client.h"

namespace kdb::sim {

// Runs the loop for some seconds. The caller has stopped all clients.
void RunLull(World& world, Cluster& cluster, TableClients& clients);

}  // namespace kdb::sim
