// Holds the operator's steps and its status against what is true in the world.
#pragma once

#include "operator/simulation/world.h"

namespace kdb::simulation {

// Runs before a deletion. Neither the operator nor its advice may destroy the last copy of a write.
// The operator may not delete a claim that a working group needs for its majority.
void CheckDeletion(World& world, const kube::Kind& kind, const Json& object);
// No rescue takes an older copy than the person was told.
void CheckRescue(World& world);
// Runs after a whole pass, with the objects that the pass saw.
void CheckReady(World& world);
void CheckFaultTolerant(World& world);
void CheckBackupHealthy(World& world);
// Runs when the operator says that nothing is left to do.
void CheckSpecIsReached(World& world);

// No shard group has a volume that a server could run on.
bool NoCopyIsLeft(const World& world);

}  // namespace kdb::simulation
