// The parts of a KDBCluster's status about lost groups and their rescue.
#pragma once

#include <string>

#include "operator/tasks/scope.h"

namespace kdb::controller {

// These return status.outage and status.rescue, or null if there is nothing to say.
kube::Json OutageStatus(const tasks::Scope& scope);
kube::Json RescueStatus(const tasks::Scope& scope);

// Puts a status.rescue that has ended into words, for an Event.
std::string RescueSummary(const kube::Json& rescue);

}  // namespace kdb::controller
