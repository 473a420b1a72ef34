// The part of a KDBCluster's status that says whether an upgrade can still be undone.
#pragma once

#include "operator/tasks/scope.h"

namespace kdb::controller {

// Returns status.upgrade, or null while all servers run a release before 0.9.0.
kube::Json UpgradeJson(const tasks::Scope& scope);

}  // namespace kdb::controller
