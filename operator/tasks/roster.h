// Decides which shard groups a cluster should have. Meta never reuses an id, so the ids are not
// simply 1 to count. The decision follows from the catalog and the existing objects alone.
#pragma once

#include <cstdint>
#include <set>

#include "operator/api/cluster.h"
#include "operator/kube/store.h"
#include "proto/catalog.pb.h"

namespace kdb::tasks {

using Gids = std::set<uint64_t>;

// On a claim: a rescue has replaced its group. No server may start on it, even while meta is lost,
// because old members that never heard of the rescue could serve again.
inline constexpr char kAbandonedAnnotation[] = "kdb.eraft.io/abandoned";
inline bool IsAbandoned(const kube::Json& claim) {
  return !kube::AnnotationOf(claim, kAbandonedAnnotation).empty();
}

// The shard groups that have objects in Kubernetes.
struct GroupObjects {
  Gids sets = {};    // a StatefulSet
  Gids others = {};  // a Service, a budget or a pod
  Gids claims = {};
  Gids in_use = {};  // a Service of this KDBCluster, or a pod with its claim
  Gids kept = {};    // a claim with a volume, which is older than the KDBCluster
};

struct Roster {
  // The cluster does not exist yet, or some slots still need an owner.
  bool founding = false;
  // The groups are those of a standby. They own no slots, and stay the same until the promotion.
  bool stands_by = false;
  // The `count` groups that should share the slots. Empty while the catalog is not known.
  Gids chosen = {};
  // The groups that the cluster consists of now: joined and abandoned ones, and the chosen ones
  // while founding.
  Gids core = {};
  Gids waiting = {};       // these have objects or are registered, but have not joined
  Gids fresh = {};         // chosen ids that have no objects yet
  Gids retired = {};       // these gave their slots away, and some of their objects are left
  uint64_t unused_id = 0;  // the lowest id for a new group; 0 while the catalog is not known
};

// The shard group in the object's labels; 0: none.
uint64_t GroupOfObject(const kube::Json& object);
GroupObjects FindGroupObjects(const api::Cluster& cluster, const kube::Store& store);
// Finds the same as GroupObjects::kept in a list of claims that need not have our labels.
Gids KeptGroupsByName(const api::Cluster& cluster, const kube::Json& claims);

Roster RosterBeforeFounding(const api::Cluster& cluster, const GroupObjects& objects);
Roster RosterWithoutCatalog(const GroupObjects& objects);
Roster RosterOf(const api::Cluster& cluster, const catalog::Catalog& catalog,
                const GroupObjects& objects);
// For a standby whose replayer has joined its groups.
Roster RosterOfStandby(const catalog::Catalog& catalog, const GroupObjects& objects);

// The groups that own slots.
Gids SlotOwners(const catalog::Catalog& catalog);
// The groups that a rescue has retired.
Gids RescuedGroups(const catalog::Catalog& catalog);

}  // namespace kdb::tasks
