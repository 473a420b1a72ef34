// The status of a KDBCluster after a pass.
#pragma once

#include <string>

#include "operator/controller/conditions.h"
#include "operator/tasks/pass.h"
#include "operator/tasks/scope.h"

namespace kdb::controller {

// `now`: RFC 3339.
kube::Json StatusOf(const tasks::Scope& scope, const tasks::Pass& pass, const std::string& now,
                    StallWatch& stall);

}  // namespace kdb::controller
