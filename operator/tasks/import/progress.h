// Finds out how far the Job of spec.import is.
#pragma once

#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// The Job was made for this source, and is not being deleted.
bool ImportsFrom(const kube::Json& job, const std::string& source);
// Returns the Job's pod in which kdb-backup runs now, or null.
kube::Object ImportingPod(const Scope& scope, const kube::Json& job);

}  // namespace kdb::tasks
