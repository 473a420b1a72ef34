// The parts of the status that are about limits of databases, and about balancing.
#pragma once

#include <optional>

#include "operator/controller/conditions.h"
#include "operator/tasks/pass.h"

namespace kdb::controller {

// These return nothing, or null, for a cluster that does not use the feature.
std::optional<Condition> DatabasesLimited(const tasks::Scope& scope, const tasks::Pass& pass);
std::optional<Condition> Balanced(const tasks::Scope& scope, const tasks::Pass& pass);
kube::Json DeclaredDatabases(const tasks::Scope& scope);
kube::Json HeldLimits(const tasks::Scope& scope);
kube::Json BalanceJson(const tasks::Scope& scope);

}  // namespace kdb::controller
