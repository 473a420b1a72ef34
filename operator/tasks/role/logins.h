// Finds the logins that a promotion would change. The operator cannot ask the primary, so it marks
// the Secrets that it generates for a standby. A copy of the primary's Secret has no valid mark.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Marks a new Secret if the cluster is a standby. The mark holds while `key` keeps its value.
void MarkAsGenerated(const api::Cluster& cluster, const std::string& key, kube::Json* secret);
// Removes the marks after a promotion, because clients use these logins from then on.
absl::Status AcceptGeneratedLogins(Scope& scope);

}  // namespace kdb::tasks
