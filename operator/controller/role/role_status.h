// The status and the Events of a standby, and of a demoted cluster.
#pragma once

#include <optional>
#include <vector>

#include "operator/controller/conditions.h"
#include "operator/controller/events.h"

namespace kdb::controller {

// These return status.standby and status.demotion, or null.
kube::Json StandbyStatus(const tasks::Scope& scope);
kube::Json DemotionStatus(const tasks::Scope& scope);

// These return nothing if neither the spec nor the cluster has that role.
std::optional<Condition> StandbyCondition(const tasks::Scope& scope, const tasks::Pass& pass);
std::optional<Condition> DemotedCondition(const tasks::Scope& scope, const tasks::Pass& pass);

// Returns the wait of a promotion or a demotion that is under way.
tasks::Outcome RoleChange(const tasks::Pass& pass);

void AddRoleEvents(const api::Cluster& cluster, const kube::Json& status,
                   std::vector<Event>* events);

}  // namespace kdb::controller
