// Models what the API server refuses.
#pragma once

#include "operator/simulation/world.h"

namespace kdb::simulation {

// Copies the CRD's rules about a change of volumes. A test compares them with the CRD's test data.
absl::Status CheckStorageChange(const Json& before, const Json& after);

// Also has the immutable fields of StatefulSets, and the rules for the size of a claim.
absl::Status Admit(const kube::Kind& kind, const Json& before, const Json& after);

}  // namespace kdb::simulation
