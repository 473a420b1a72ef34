// Passes spec.config to a server in a form that also starts the previous release, so that no
// setting stands in the way of a rollback.
#pragma once

#include "operator/kube/api.h"

namespace kdb::resources {

struct PodSettings {
  kube::Json file;       // by name. A server refuses unknown names
  kube::Json variables;  // for a container's `env`. A server ignores unknown variables
};

// `config` has the settings of one program. An invalid value stays, so that the server reports it.
PodSettings SettingsForPod(const kube::Json& config);

}  // namespace kdb::resources
