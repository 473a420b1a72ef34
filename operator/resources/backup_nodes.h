// Chooses the nodes of the pods that run kdb-backup.
#pragma once

#include <string>

#include "operator/api/cluster.h"

namespace kdb::resources {

// Adds the scheduling rules for this verb of kdb-backup to a pod's spec, on top of the user's
// rules.
void ChooseBackupNodes(const api::Cluster& cluster, const api::BackupPods& pods,
                       const std::string& verb, kube::Json* spec);

}  // namespace kdb::resources
