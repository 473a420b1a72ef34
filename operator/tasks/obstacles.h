// Finds out why Kubernetes does not run pods.
#pragma once

#include <optional>

#include "operator/tasks/pods.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Looks at the claims, pods and owners of pods of these groups; 0 stands for meta and the proxies.
// It reports only what does not pass by itself, and may call the API server.
std::optional<Problem> FindObstacle(const Scope& scope, const Gids& gids);

}  // namespace kdb::tasks
