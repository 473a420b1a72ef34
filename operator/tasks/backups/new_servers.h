// A restore's Job and a standby's replayer bootstrap the cluster in the operator's place.
#pragma once

#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Is done if no server belongs to a cluster, and all of them say so. Returns `refusal` if a volume
// has data.
Outcome AwaitEmptyServers(const Scope& scope, const Outcome& refusal);

}  // namespace kdb::tasks
