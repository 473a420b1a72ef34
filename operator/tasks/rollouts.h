// Tells whether pods run their newest template.
#pragma once

#include <optional>
#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// `kubectl rollout restart` sets this annotation of a template.
inline constexpr char kRestartMark[] = "kubectl.kubernetes.io/restartedAt";

// Returns the stamp of a pod, a template or their owner.
std::string StampOf(const kube::Json& object);

// A new operator restarts no pod: a StatefulSet or Deployment keeps the template of an earlier
// release until the spec changes its pods. Returns the owner's stamp while that holds.
std::optional<std::string> StampOfKeptTemplate(const Scope& scope, const kube::Json& owner);

// The server's pod differs from the spec, or is older than a `kubectl rollout restart`.
bool RunsOldTemplate(const Scope& scope, uint64_t gid, const kube::Json& pod);
// Kubernetes follows the group's StatefulSet, so a pod that is deleted comes back.
bool MakesNewPods(const Scope& scope, uint64_t gid);

// Names a pod of these groups, or of the proxies, that is not being deleted and runs an old
// template.
std::optional<std::string> OutdatedPod(const Scope& scope, const Gids& gids);

// The name of a core server's pod or the proxies' Deployment whose restart is not
// over; nothing: all run the newest template.
std::optional<std::string> PendingRestart(const Scope& scope);
// Returns a value that changes with each server that gets the newest template.
std::string ProgressOfRoll(const Scope& scope);

}  // namespace kdb::tasks
