// The only place that deletes a PVC. claim_deletion.cc has the rules for each reason.
#pragma once

#include "absl/status/statusor.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

enum class ClaimReason {
  kReplaced,    // the member gets a new volume
  kSurplus,     // the server is no member any more
  kNeverBound,  // the PVC asks for storage that was taken back
  kGroupRetired,
  kScratch,  // a standby's replayer no longer needs the volume, or gets a new one
  kClusterDeleted,
};

enum class ClaimFate {
  kDeleted,        // now or earlier
  kChanged,        // the API server contradicts the store, so the next pass decides again
  kHasLostWrites,  // only a person may delete the PVC
};

// `claim` is the PVC as the store has it. An error is that of a call of the API server.
absl::StatusOr<ClaimFate> DeleteClaim(Scope& scope, const kube::Json& claim, ClaimReason reason);

}  // namespace kdb::tasks
