// Records in a store which cluster was restored from which. A restore that stays in a deployment's
// settings would otherwise bring back the predecessor's data after the next disaster.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/backup/repository.h"

namespace kdb::backup {

absl::Status RecordSuccessor(Repository& source, const std::string& cluster_id);

// Returns the clusters that come from this one, by one restore or by several, and have a backup in
// the same store. A drill leaves none.
absl::StatusOr<std::vector<std::string>> FindSuccessors(store::Store& store,
                                                        const std::string& cluster_id);

}  // namespace kdb::backup
