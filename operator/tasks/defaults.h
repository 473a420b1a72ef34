// Decides how a cluster is protected where its spec does not say.
#pragma once

#include "operator/resources/objects.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// A new cluster gets all protections. An older one may have clients that they would lock out, so it
// keeps what was recorded when it was founded.
resources::Defaults DefaultsOf(const Scope& scope);

// The TLS that the pods should have in the end.
api::PodTls WantedTls(const Scope& scope);

}  // namespace kdb::tasks
