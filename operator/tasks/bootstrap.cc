// A new cluster on volumes that had one would hide the old data. So a cluster is founded only when
// no id was ever recorded and every server, of meta and of all groups, says that it belongs to
// none.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "operator/resources/names.h"
#include "operator/resources/objects.h"
#include "operator/tasks/defaults.h"
#include "operator/tasks/no_majority.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

kube::Object IdentityOf(const Scope& scope) {
  return scope.store.Get(kube::kConfigMap, scope.cluster.ns,
                         resources::IdentityName(scope.cluster));
}

// Runs before anything builds on the cluster: a recorded cluster is never founded again.
Outcome Record(Scope& scope, const std::string& id) {
  scope.cluster_id = id;
  const resources::Desired identity{
      kube::kConfigMap, resources::Identity(scope.cluster, id, DefaultsOf(scope), scope.restored)};
  const absl::Status status = scope.api.Create(identity.kind, identity.object).status();
  if (absl::IsAlreadyExists(status)) {
    return CheckName(scope, identity.kind, kube::NameOf(identity.object));
  }
  return status.ok() ? Done() : Refused(identity, status);
}

Outcome Foreign(const Server& server, const std::string& cluster_id) {
  return Fail("ForeignVolumes",
              fmt::format("the volume of {0} belongs to cluster {1}, not to {2}; if its data is "
                          "not needed, delete the PVC data-{0} and the pod",
                          server.pod, server.status->cluster_id(), cluster_id));
}

// Afterwards the meta servers have the recorded id again, and Bootstrap is done.
std::string RecoverCommand(const Scope& scope, const std::string& cluster_id) {
  std::vector<std::string> meta;
  for (const Server* server : scope.Group(0)) meta.push_back(server->address);
  const Gids lost = scope.outage.Shards();
  return fmt::format(
      "kubectl -n {} exec {} -- kdbctl --timeout=60 recover --cluster {} --meta {} --kv {} "
      "{}--accept-data-loss",
      scope.cluster.ns, resources::PodName(scope.cluster, 0, 0), cluster_id, fmt::join(meta, ","),
      resources::KvSeed(scope.cluster),
      lost.empty() ? "" : fmt::format("--lost {} ", fmt::join(lost, ",")));
}

// The way that keeps the data comes first.
Outcome WithoutMeta(const Scope& scope, const Server& server) {
  const std::string& id = server.status->cluster_id();
  return Fail(
      "ForeignVolumes",
      fmt::format(
          "the volume of {0} belongs to cluster {1}, whose meta volumes are missing. To serve its "
          "data, run `{2}`. If that is not needed, delete the PVC data-{0} and the pod",
          server.pod, id, RecoverCommand(scope, id)));
}

std::string RecoverAdvice(const Scope& scope) {
  if (std::string obstacle = WhyMetaCannotRecover(scope); !obstacle.empty()) return obstacle;
  const Gids lost = scope.outage.Shards();
  if (lost.empty()) {
    return fmt::format(
        "The shard groups' volumes are still there. If meta's volumes are permanently lost, run "
        "`{}`",
        RecoverCommand(scope, scope.cluster_id));
  }
  return fmt::format(
      "Also, {}. If the missing volumes are permanently lost, run `{}`. That command permanently "
      "abandons {}. The condition Ready (reason NoMajority) then shows the patch that starts the "
      "quorum-loss recovery",
      DescribeLostShards(scope), RecoverCommand(scope, scope.cluster_id), GroupsText(lost));
}

Outcome MetaLost(const Scope& scope) {
  const std::string lost =
      fmt::format("all volumes of {} are empty, but the ConfigMap {} says that this is cluster {}",
                  resources::ServersName(scope.cluster, 0), resources::IdentityName(scope.cluster),
                  scope.cluster_id);
  return Fail("MetaLost", fmt::format("{}. {}{}. To start over with an empty database, delete this "
                                      "KDBCluster and all its PVCs, and create it again",
                                      lost, WarnOfDeletedClaims(scope), RecoverAdvice(scope)));
}

// A new KDBCluster that finds the identity of an earlier one, but none of its volumes, starts over.
Outcome OnEmptyMeta(Scope& scope) {
  const auto claims = scope.store.Of(kube::kVolumeClaim, scope.cluster.ns, scope.cluster.name);
  const auto shard_claims = std::count_if(claims.begin(), claims.end(), [](const kube::Object& c) {
    return GroupOfObject(*c) != 0 && !kube::IsDeleting(*c);
  });
  // The store lacks claims that were made by hand, but their groups are in the roster.
  const bool may_have_data = std::ranges::any_of(scope.servers, [](const Server& server) {
    return !server.status || !server.status->cluster_id().empty();
  });
  const kube::Object identity = IdentityOf(scope);
  if (shard_claims == 0 && !may_have_data && identity != nullptr &&
      scope.cluster.cluster_id.empty()) {
    const absl::Status status = DeleteObject(scope, kube::kConfigMap, *identity);
    if (!status.ok()) return ApiError(status);
    return Wait(
        "Creating",
        fmt::format("the volumes of cluster {} are gone; this is a new database", scope.cluster_id),
        OnServers());
  }
  return MetaLost(scope);
}

// An earlier cluster that was scaled may have left volumes under ids that no server starts on now.
Outcome CheckOtherClaims(const Scope& scope) {
  Gids gids = FindGroupObjects(scope.cluster, scope.store).claims;
  std::erase_if(gids, [&](uint64_t gid) { return !scope.Group(gid).empty(); });
  for (const kube::Object& claim : scope.ObjectsOf(kube::kVolumeClaim, gids)) {
    if (kube::TextAt(*claim, "/status/phase") != "Bound") continue;
    return Fail("ForeignVolumes",
                fmt::format("the PVC {} is from an earlier cluster, whose meta volumes are "
                            "missing; if its data is not needed, delete it",
                            kube::NameOf(*claim)));
  }
  return Done();
}

// All must answer: one that does not may have the data of an earlier cluster.
Outcome Found(Scope& scope) {
  for (const Server& server : scope.servers) {
    if (!server.status && !scope.IsCore(server.gid)) continue;  // the count was lowered
    if (!server.status) {
      return Wait("WaitingForPods", fmt::format("{} does not answer yet", server.pod),
                  OnPod(server.pod));
    }
    if (!server.status->cluster_id().empty()) return WithoutMeta(scope, server);
  }
  if (Outcome outcome = CheckOtherClaims(scope); !outcome.done()) return outcome;
  absl::StatusOr<std::string> id = scope.database.Bootstrap(resources::Addresses(scope.cluster, 0));
  if (!id.ok()) return Retry("Creating", id.status());
  return Record(scope, *id);
}

}  // namespace

Outcome Bootstrap(Scope& scope) {
  const std::vector<const Server*> group = scope.Group(0);
  std::string id = scope.cluster_id;
  size_t answers = 0, members = 0;
  for (const Server* server : group) {
    if (!server->status) continue;
    ++answers;
    const std::string& its = server->status->cluster_id();
    if (its.empty()) continue;
    if (!id.empty() && its != id) return Foreign(*server, id);
    id = its;
    ++members;
  }
  const bool recorded = !scope.cluster_id.empty();
  if (members > 0 && recorded) return IdentityOf(scope) == nullptr ? Record(scope, id) : Done();
  // Volumes that were kept, or the operator ended before it could record the id.
  if (members > group.size() / 2) return Record(scope, id);
  if (members == 0 && !recorded) return Found(scope);
  if (answers < group.size()) {
    return Wait("WaitingForPods", "some meta servers do not answer yet", OnServers());
  }
  if (recorded) return OnEmptyMeta(scope);
  // Founding has not reached most of them: the same call goes on with it.
  absl::StatusOr<std::string> founded =
      scope.database.Bootstrap(resources::Addresses(scope.cluster, 0));
  return founded.ok() ? Record(scope, *founded) : Retry("Creating", founded.status());
}

}  // namespace kdb::tasks
