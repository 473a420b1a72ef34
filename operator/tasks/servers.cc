#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "operator/resources/names.h"
#include "operator/tasks/role/role.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/status.h"
#include "pkg/shard/cluster_role.h"

namespace kdb::tasks {
namespace {

constexpr int kMostReplicas = 5;  // that the CRD accepts

// Other pods have no address: a call would only wait for one.
bool IsRunning(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  return pod != nullptr && kube::TextAt(*pod, "/status/phase") == "Running";
}

// Returns how many pods the spec asks for, or more if the catalog has members in them.
int PodsInUse(const Scope& scope, uint64_t gid) {
  int pods = scope.cluster.ServersOf(gid).replicas;
  const catalog::Group* group = scope.FindGroup(gid);
  if (group == nullptr) return pods;
  for (const catalog::Member& member : group->members()) {
    const auto ordinal = resources::OrdinalOf(scope.cluster, gid, member.address());
    pods = std::max(pods, ordinal.value_or(0) + 1);
  }
  return pods;
}

// Returns the StatefulSet's size. The claims show it while the set is missing or hibernates.
int PodsPresent(const Scope& scope, uint64_t gid) {
  const kube::Object set = scope.SetOf(gid);
  const int size = set == nullptr ? 0 : kube::At<int>(*set, "/spec/replicas", 0);
  if (size > 0) return std::min(size, kMostReplicas);
  for (int pods = kMostReplicas; pods > 0; --pods) {
    const std::string name = resources::ClaimName(resources::PodName(scope.cluster, gid, pods - 1));
    const kube::Object claim = scope.store.Get(kube::kVolumeClaim, scope.cluster.ns, name);
    if (claim != nullptr && !kube::IsDeleting(*claim)) return pods;
  }
  return 0;
}

// Returns the servers of these groups that the scope lacks. The StatefulSet's size counts too: the
// catalog may be unknown or old.
std::vector<Server> MoreServers(const Scope& scope, const Gids& gids) {
  std::vector<Server> servers;
  for (uint64_t gid : gids) {
    const int pods = std::max(PodsInUse(scope, gid), PodsPresent(scope, gid));
    for (int i = static_cast<int>(scope.Group(gid).size()); i < pods; ++i) {
      servers.push_back({.gid = gid,
                         .ordinal = i,
                         .address = resources::Address(scope.cluster, gid, i),
                         .pod = resources::PodName(scope.cluster, gid, i)});
    }
  }
  return servers;
}

// Drops the servers beyond the spec's number, once it is certain that they are no members.
void DropSurplus(Scope& scope, const Gids& gids) {
  const bool unfounded = scope.cluster_id.empty() && !scope.IsFounded();
  for (uint64_t gid : gids) {
    const bool unjoined = scope.catalog && scope.FindGroup(gid) == nullptr;
    if (!unfounded && !unjoined && !scope.MembersAreCertain(gid)) continue;
    const int pods = PodsInUse(scope, gid);
    std::erase_if(scope.servers,
                  [&](const Server& s) { return s.gid == gid && s.ordinal >= pods; });
  }
}

// Adds the servers of these groups to the scope, with their answers.
void AskGroups(Scope& scope, const Gids& gids) {
  std::vector<Server> servers = MoreServers(scope, gids);
  std::vector<Server*> running;
  std::vector<std::string> addresses;
  for (Server& server : servers) {
    if (!IsRunning(scope, server)) continue;
    running.push_back(&server);
    addresses.push_back(server.address);
  }
  if (!running.empty()) {
    auto replies = scope.database.Status(addresses);
    for (size_t i = 0; i < running.size(); ++i) {
      if (replies[i].ok()) running[i]->status = *std::move(replies[i]);
    }
  }
  std::move(servers.begin(), servers.end(), std::back_inserter(scope.servers));
}

// While DNS is late, a pod's name may lead to the pod that has taken over its IP address.
void IgnoreStrangers(Scope& scope) {
  for (Server& server : scope.servers) {
    const catalog::Group* group = server.status ? scope.FindGroup(server.status->gid()) : nullptr;
    if (group == nullptr) continue;
    const auto is_elsewhere = [&](const catalog::Member& member) {
      return member.id() == server.status->member_id() && member.uuid() == server.status->uuid() &&
             member.address() != server.address && scope.At(member.address()) != nullptr;
    };
    if (std::ranges::any_of(group->members(), is_elsewhere)) server.status.reset();
  }
}

// Query works without a leader. The leader's answer to ListMoves is newer.
void AskMeta(Scope& scope) {
  if (!scope.IsFounded()) return;
  absl::StatusOr<catalog::Catalog> catalog = scope.database.Catalog();
  scope.catalog_error = catalog.status();
  if (!catalog.ok()) return;
  if (!scope.cluster_id.empty() && catalog->cluster_id() != scope.cluster_id) {
    scope.catalog_error = absl::FailedPreconditionError(
        fmt::format("meta answers for cluster {}", catalog->cluster_id()));
    return;
  }
  scope.catalog = *std::move(catalog);
  // Without an answer only scaling has to wait, and it says so.
  absl::StatusOr<metapb::ListMovesReply> moves = scope.database.ListMoves();
  if (!moves.ok()) return;
  scope.catalog = moves->catalog();
  scope.moves = *std::move(moves);
}

std::string RecordedId(const Scope& scope) {
  const kube::Object identity =
      scope.store.Get(kube::kConfigMap, scope.cluster.ns, resources::IdentityName(scope.cluster));
  const std::string id = identity == nullptr ? "" : kube::TextAt(*identity, "/data/clusterID");
  return id.empty() ? scope.cluster.cluster_id : id;
}

// Sets the roster also if a call fails.
absl::Status DecideRoster(Scope& scope) {
  const GroupObjects objects = FindGroupObjects(scope.cluster, scope.store);
  Roster& roster = scope.roster;
  if (scope.catalog) {
    const bool has_groups = shard::IsStandby(*scope.catalog) && !scope.cluster_id.empty();
    roster = has_groups ? RosterOfStandby(*scope.catalog, objects)
                        : RosterOf(scope.cluster, *scope.catalog, objects);
    return absl::OkStatus();
  }
  roster = scope.cluster_id.empty() ? RosterBeforeFounding(scope.cluster, objects)
                                    : RosterWithoutCatalog(objects);
  for (const kube::Object& claim : scope.ObjectsOf(kube::kVolumeClaim, roster.core)) {
    if (IsAbandoned(*claim)) roster.core.erase(GroupOfObject(*claim));
  }
  // If meta is lost, only the servers on the kept volumes know the cluster.
  const auto is_empty = [](const Server* s) {
    return s->status && s->status->cluster_id().empty();
  };
  if (!std::ranges::all_of(scope.Group(0), is_empty)) return absl::OkStatus();
  roster.core.insert(objects.kept.begin(), objects.kept.end());
  // The store lacks the claims that people have made by hand for kept volumes.
  KDB_ASSIGN_OR_RETURN(const kube::Json claims,
                       scope.api.List(kube::kVolumeClaim, {.ns = scope.cluster.ns}));
  roster.core.merge(KeptGroupsByName(scope.cluster, kube::PartAt(claims, "/items")));
  return absl::OkStatus();
}

// Members know each other by names that have their namespace. In another namespace, meta serves no
// catalog, and its servers name the address that does not lead to them.
std::optional<std::string> ForeignNamespace(const Scope& scope) {
  std::vector<std::string> addresses;
  if (scope.catalog) {
    for (const auto& member : scope.catalog->meta().members()) {
      addresses.push_back(member.address());
    }
  }
  for (const Server* server : scope.Group(0)) {
    if (server->status) addresses.push_back(server->status->unproven_address());
  }
  const std::string service = "." + resources::ServersName(scope.cluster, 0) + ".";
  for (const std::string& address : addresses) {
    const size_t at = address.find(service), end = address.find(".svc:");
    if (at == address.npos || end == address.npos || end < at + service.size()) continue;
    const std::string ns = address.substr(at + service.size(), end - at - service.size());
    return ns == scope.cluster.ns ? std::nullopt : std::optional(ns);
  }
  return std::nullopt;
}

}  // namespace

Outcome AskServers(Scope& scope) {
  if (scope.cluster.deleting) return Done();  // it gets no status any more
  scope.trial_group = std::exchange(scope.memory.trial_group, std::nullopt);
  scope.cluster_id = RecordedId(scope);
  AskGroups(scope, {0});
  AskMeta(scope);
  FindRole(scope);
  if (auto ns = ForeignNamespace(scope); ns || scope.catalog) {
    scope.memory.foreign_namespace = std::move(ns);
  }
  const absl::Status decided = DecideRoster(scope);
  Gids gids = scope.roster.core;
  gids.insert(scope.roster.waiting.begin(), scope.roster.waiting.end());
  gids.insert(0);
  AskGroups(scope, gids);
  IgnoreStrangers(scope);
  DropSurplus(scope, gids);
  return decided.ok() ? Done() : ApiError(decided);
}

Outcome RequireCatalog(Scope& scope) {
  if (const auto ns = ForeignNamespace(scope)) {
    return Fail("NamespaceChanged",
                fmt::format("these volumes are from the namespace {0}, and their members look for "
                            "each other there. Keep the volumes, and create their PVCs, the "
                            "ConfigMaps, the Secrets and the KDBCluster in {0}. To change the "
                            "namespace, restore a backup into a KDBCluster with new volumes",
                            *ns));
  }
  if (scope.catalog) return Done();
  if (!scope.catalog_error.ok()) return Retry("MetaUnavailable", scope.catalog_error);
  return Wait("Creating", "the meta group is starting", OnServers());
}

}  // namespace kdb::tasks
