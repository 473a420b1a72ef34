// Finds out how far the Job of spec.import is.
#pragma once

#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// The step is Abandon, and no client can have moved. `status` is status.import.
bool Abandons(const api::Import& spec, const kube::Json& status);
// The Job has this kRequestAnnotation, and is not being deleted.
bool ServesRequest(const kube::Json& job, const std::string& request);
// Returns the Job's pod in which kdb-backup runs now, or null.
kube::Object ImportingPod(const Scope& scope, const kube::Json& job);

}  // namespace kdb::tasks
