// The status of a KDBCluster after a pass.
#pragma once

#include <string>

#include "operator/controller/stall_watch.h"
#include "operator/tasks/pass.h"
#include "operator/tasks/scope.h"

namespace kdb::controller {

// `now` is in RFC 3339, and `operators` is status.operator.
kube::Json StatusOf(const tasks::Scope& scope, const tasks::Pass& pass, const std::string& now,
                    const kube::Json& operators, StallWatch& stall);

}  // namespace kdb::controller
