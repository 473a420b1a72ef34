#include "operator/tasks/role/role.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"
#include "pkg/shard/group_state.h"

namespace kdb::tasks {
namespace {

bool OwnsPods(const Scope& scope, const kube::Kind& kind, const std::string& name) {
  const kube::Object owner = scope.store.Get(kind, scope.cluster.ns, name);
  return owner != nullptr && IsOwned(scope.cluster, *owner) &&
         kube::At<int>(*owner, "/spec/replicas", 0) > 0;
}

// Kept volumes of a promoted cluster fit only the spec that named its own former primary.
bool WasPromotedForOther(const Scope& scope) {
  const std::optional<api::Standby>& wanted = scope.cluster.standby;
  return scope.catalog && scope.catalog->standby().promoted() && wanted &&
         !wanted->primary.empty() && wanted->primary != scope.catalog->standby().primary() &&
         !kube::At<bool>(scope.cluster.status, "/standby/promoted", false);
}

// A cluster that was once asked to be a standby stays one, whatever becomes of the spec.
bool StandsBy(const Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (IsPromoted(scope)) return false;
  if (scope.catalog && scope.catalog->has_standby()) return true;
  if (scope.catalog && !scope.catalog->groups().empty()) return cluster.standby.has_value();
  if (cluster.status.contains("standby")) return true;
  // The status is lost and meta is down. That must not stop the proxies of a promoted cluster.
  if (!scope.cluster_id.empty() &&
      OwnsPods(scope, kube::kDeployment, resources::ProxyName(cluster))) {
    return false;
  }
  return cluster.standby || OwnsPods(scope, kube::kStatefulSet, resources::StandbyName(cluster));
}

// The replayer reports only after it has joined its groups.
bool ReplayerHasBootstrapped(const Scope& scope) {
  if (!scope.moves || !scope.moves->catalog().has_standby()) return false;
  return scope.moves->has_standby() || std::ranges::all_of(scope.roster.chosen, [&](uint64_t gid) {
           const catalog::Group* group = scope.FindGroup(gid);
           return group != nullptr && shard::HasJoined(*group);
         });
}

}  // namespace

void FindRole(Scope& scope) {
  scope.stands_by = StandsBy(scope);
  scope.demoted = (scope.catalog && scope.catalog->has_demotion()) ||
                  (!scope.moves && scope.cluster.status.contains("demotion"));
}

// A follower's catalog may be older than the last status.
bool IsPromoted(const Scope& scope) {
  return (scope.catalog && scope.catalog->standby().promoted() && !WasPromotedForOther(scope)) ||
         kube::At<bool>(scope.cluster.status, "/standby/promoted", false);
}

bool HasOtherData(const Scope& scope) {
  if (WasPromotedForOther(scope)) return true;
  return scope.stands_by && scope.catalog && !scope.catalog->has_standby() &&
         !scope.catalog->groups().empty();
}

Outcome RefuseStandby(const Scope& scope) {
  return Fail("StandbyRefused",
              fmt::format("the PVCs data-{}-* have the data of an earlier cluster, and a standby "
                          "needs empty volumes. Create the standby under another name, or, if "
                          "nobody needs that data, delete this KDBCluster and these PVCs first",
                          scope.cluster.name));
}

int64_t StandbySeconds(const Scope& scope) {
  if (scope.catalog && scope.catalog->standby().promoted()) {
    return scope.catalog->standby().point_ms() / 1000;
  }
  // A new leader of meta has no report for a moment.
  if (scope.stands_by && scope.moves && scope.moves->has_standby()) {
    return scope.moves->standby().time_ms() / 1000;
  }
  return SecondsAt(scope.cluster.status, "/standby/time");
}

std::string ReplayerProblem(const Scope& scope) {
  if (!scope.stands_by || !scope.moves) return "";
  return WithFieldNames(scope.moves->standby().problem(), resources::kStandbyVerb);
}

// A cluster with a recorded id is never bootstrapped, so Bootstrap may run from then on.
Outcome AwaitStandby(Scope& scope) {
  if (HasOtherData(scope)) return RefuseStandby(scope);
  if (!scope.stands_by || !scope.cluster_id.empty() || ReplayerHasBootstrapped(scope)) {
    return Done();
  }
  return Wait("Creating", "the replayer is bootstrapping the standby",
              {kube::kStatefulSet, resources::StandbyName(scope.cluster)});
}

}  // namespace kdb::tasks
