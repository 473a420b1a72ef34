// Finds out why Kubernetes does not run pods.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "operator/tasks/pods.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Looks at the claims, pods and owners of pods of these groups; 0 stands for meta and the proxies.
// It reports only what does not pass by itself, and may call the API server.
std::optional<Problem> FindObstacle(const Scope& scope, const Gids& gids);

// Returns why Kubernetes last refused to make a pod for one of these owners, or an empty string.
// It lists Events, so call it only for owners that lack pods. Refusals before the timestamp `since`
// do not count.
std::string RefusalOfPods(const Scope& scope, const std::vector<std::string>& owners,
                          const std::string& since = "");

}  // namespace kdb::tasks
