// What a KDBCluster's status says after a pass.
#pragma once

#include <string>

#include "operator/tasks/pass.h"
#include "operator/tasks/scope.h"

namespace kdb::controller {

// `now`: RFC 3339. A condition that could not be found out is Unknown.
kube::Json StatusOf(const tasks::Scope& scope, const tasks::Pass& pass, const std::string& now);

// Null if the status has no condition of this type.
const kube::Json& ConditionIn(const kube::Json& status, const std::string& type);

}  // namespace kdb::controller
