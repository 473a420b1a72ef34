// Decides whether a cluster has a NetworkPolicy.
#pragma once

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// True for a new cluster. A cluster that was founded without a policy may have clients that one
// would lock out, so it gets one only if its spec asks for it.
bool IsClosedByDefault(const Scope& scope);

}  // namespace kdb::tasks
