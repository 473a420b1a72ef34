// The part of a KDBCluster's status that says whether an upgrade can still be undone.
#pragma once

#include "operator/tasks/scope.h"

namespace kdb::controller {

// Returns status.upgrade, or null while nothing is known about the data.
kube::Json UpgradeJson(const tasks::Scope& scope);

}  // namespace kdb::controller
