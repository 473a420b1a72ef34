// Models `kdb-backup` and `kdbctl recover`, with their real arguments.
#pragma once

#include <string>
#include <vector>

#include "operator/kube/api.h"
#include "operator/simulation/servers.h"

namespace kdb::simulation {

// Runs one step of the container of a Job. Returns true when the program has ended well.
absl::StatusOr<bool> RunBackupStep(Servers& servers, const kube::Json& container, int64_t now_ms);

absl::Status RecoverMeta(Servers& servers, const std::vector<std::string>& words);

}  // namespace kdb::simulation
