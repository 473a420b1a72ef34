// Switches TLS between servers on and off, with one rolling restart for each step. The step follows
// from the pod templates and the pods, so a new operator goes on where the last one ended.
#pragma once

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// The highest step and client mode that any pod or template has now.
api::PodTls StrongestTls(const Scope& scope);

}  // namespace kdb::tasks
