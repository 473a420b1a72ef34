// The spread constraint that keeps a group's majority off any one node or zone.
#pragma once

#include <cstdint>

#include "operator/api/cluster.h"

namespace kdb::resources {

struct Spread {
  api::Placement placement = api::Placement::kPreferred;
  int most = 0;  // pods of the group on one node or in one zone; 0: there is no constraint

  bool operator==(const Spread&) const = default;
};

// Returns the spread for a group of `members` pods. Fewer than three get no constraint. Four count
// as five, because a group has four only on its way between three and five.
Spread SpreadFor(api::Placement placement, int members);
// Returns the spread that SetSpread gave to a pod template, or to the template of a pod.
Spread SpreadOf(const kube::Json& pod);

// Replaces the spread of a group's pod template, and leaves the stamp alone. Kubernetes allows one
// hard constraint for each topology key, so the spread displaces the user's for the same key.
void SetSpread(const api::Cluster& cluster, uint64_t gid, const Spread& spread, kube::Json* pod);

}  // namespace kdb::resources
