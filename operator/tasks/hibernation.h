// Stops a cluster in order: the proxies, then the archive, then the servers.
#pragma once

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Returns a proxy that may still acknowledge a write, or null.
kube::Object ServingProxy(const Scope& scope);

// Is done when the servers can stop without a loss.
Outcome MayStopServers(const Scope& scope);

}  // namespace kdb::tasks
