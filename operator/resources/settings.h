// Passes spec.config to a server in a form that also starts release 0.8.0, so that no setting
// stands in the way of a rollback.
#pragma once

#include "operator/kube/api.h"

namespace kdb::resources {

struct PodSettings {
  kube::Json file;       // by name. Release 0.8.0 refuses unknown names, and sizes such as 128MB
  kube::Json variables;  // for a container's `env`. Release 0.8.0 ignores them
};

// `config` has the settings of one program. An invalid value stays, so that the server reports it.
PodSettings SettingsForPod(const kube::Json& config);

}  // namespace kdb::resources
