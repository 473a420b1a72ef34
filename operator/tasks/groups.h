// Joins shard groups, for a new cluster and for one that grows.
#pragma once

#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Fails if a server of the group answers from a volume of another cluster.
Outcome CheckVolumes(const Scope& scope, uint64_t gid);

// Joins each chosen group whose servers all answer. Done: all chosen groups have joined.
Outcome JoinChosen(Scope& scope);

}  // namespace kdb::tasks
