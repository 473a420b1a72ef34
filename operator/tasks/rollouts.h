// Tells whether pods run their newest template.
#pragma once

#include <optional>
#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// The pod was made from an older template than the group's StatefulSet has now.
bool RunsOldTemplate(const Scope& scope, uint64_t gid, const kube::Json& pod);

// The name of a core server's pod, a StatefulSet or the proxies' Deployment whose restart is not
// over; nothing: all run the newest template.
std::optional<std::string> PendingRestart(const Scope& scope);

}  // namespace kdb::tasks
