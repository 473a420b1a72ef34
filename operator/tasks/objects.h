// Writes objects for the tasks.
#pragma once

#include <string>
#include <vector>

#include "operator/resources/objects.h"
#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Applies them in order, up to the first that is refused. An unchanged object costs no call.
Outcome ApplyAll(Scope& scope, std::vector<resources::Desired> objects);

// OK also if the object is gone or on its way out.
absl::Status DeleteObject(Scope& scope, const kube::Kind& kind, const kube::Json& object);

// The StatefulSet or Deployment, if its status is about the spec that was applied last; else null.
kube::Object Observed(const Scope& scope, const kube::Kind& kind, const std::string& name);

}  // namespace kdb::tasks
