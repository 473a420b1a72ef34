#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "operator/resources/names.h"
#include "operator/tasks/scaling_checks.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// Other pods have no address: a call would only wait for one.
bool IsRunning(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  return pod != nullptr && kube::TextAt(*pod, "/status/phase") == "Running";
}

std::vector<Server> ServersOf(const api::Cluster& cluster, const Gids& gids) {
  std::vector<Server> servers;
  for (uint64_t gid : gids) {
    int ordinal = 0;
    for (const std::string& address : resources::Addresses(cluster, gid)) {
      servers.push_back(
          {.gid = gid,
           .address = address,
           .pod = fmt::format("{}-{}", resources::ServersName(cluster, gid), ordinal++)});
    }
  }
  return servers;
}

// Adds the servers of these groups to the scope, with their answers.
void AskGroups(Scope& scope, const Gids& gids) {
  std::vector<Server> servers = ServersOf(scope.cluster, gids);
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

// Query works with every release and without a leader. The leader's answer to ListMoves is newer.
void AskMeta(Scope& scope) {
  const bool founded = std::any_of(scope.servers.begin(), scope.servers.end(), [](const Server& s) {
    return s.status && !s.status->cluster_id().empty();
  });
  if (!founded) return;
  absl::StatusOr<catalog::Catalog> catalog = scope.database.Catalog();
  scope.catalog_error = catalog.status();
  if (!catalog.ok()) return;
  if (!scope.cluster_id.empty() && catalog->cluster_id() != scope.cluster_id) {
    scope.catalog_error = absl::FailedPreconditionError(
        fmt::format("meta answers for cluster {}", catalog->cluster_id()));
    return;
  }
  scope.catalog = *std::move(catalog);
  if (scope.catalog->apply_level() < kMetaLevelOfMoves) return;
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

Roster DecideRoster(const Scope& scope) {
  const GroupObjects objects = FindGroupObjects(scope.cluster, scope.store);
  if (scope.catalog) return RosterOf(scope.cluster, *scope.catalog, objects);
  return scope.cluster_id.empty() ? RosterBeforeFounding(scope.cluster, objects)
                                  : RosterWithoutCatalog(objects);
}

}  // namespace

Outcome AskServers(Scope& scope) {
  if (scope.cluster.deleting) return Done();  // it gets no status any more
  scope.cluster_id = RecordedId(scope);
  AskGroups(scope, {0});
  AskMeta(scope);
  scope.roster = DecideRoster(scope);
  Gids gids = scope.roster.core;
  gids.insert(scope.roster.waiting.begin(), scope.roster.waiting.end());
  AskGroups(scope, gids);
  return Done();
}

Outcome RequireCatalog(Scope& scope) {
  if (scope.catalog) return Done();
  if (!scope.catalog_error.ok()) return Retry("MetaUnavailable", scope.catalog_error);
  return Wait("Creating", "the meta group starts");
}

}  // namespace kdb::tasks
