#include "operator/tasks/groups.h"

#include <fmt/format.h>

#include <map>
#include <vector>

#include "operator/resources/names.h"
#include "operator/tasks/tasks.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/slot.h"

namespace kdb::tasks {
namespace {

Outcome Join(Scope& scope, uint64_t gid) {
  if (Outcome outcome = CheckVolumes(scope, gid); !outcome.done()) return outcome;
  const std::vector<const Server*> servers = scope.Group(gid);
  if (servers.empty())
    return Wait("WaitingForPods", fmt::format("group {} has no pods yet", gid), OnServers());
  for (const Server* server : servers) {
    if (!server->status) {
      return Wait("WaitingForPods", fmt::format("{} does not answer yet", server->pod),
                  OnPod(server->pod));
    }
  }
  absl::Status status = scope.database.Join(gid, resources::Addresses(scope.cluster, gid));
  return status.ok() ? Done() : Retry("Creating", status);
}

// The slots without an owner, by the chosen group that gets them.
std::map<uint64_t, std::vector<uint32_t>> FirstShares(const Scope& scope) {
  std::vector<bool> owned(shard::kSlots);
  for (const catalog::SlotRange& range : scope.catalog->slots()) {
    for (uint32_t slot = range.first(); slot <= range.last(); ++slot) owned[slot] = true;
  }
  std::vector<uint64_t> gids(scope.roster.chosen.begin(), scope.roster.chosen.end());
  // No database has keys yet, so all slots stay with database 0.
  if (scope.cluster.sharing.spread == api::Spread::kDatabases && gids.size() > 1) gids.resize(1);
  std::map<uint64_t, std::vector<uint32_t>> shares;
  for (uint32_t slot = 0; slot < shard::kSlots; ++slot) {
    if (!owned[slot]) shares[gids[slot * gids.size() / shard::kSlots]].push_back(slot);
  }
  return shares;
}

}  // namespace

Outcome CheckVolumes(const Scope& scope, uint64_t gid) {
  for (const Server* server : scope.Group(gid)) {
    if (!server->status) continue;
    const std::string& id = server->status->cluster_id();
    if (id.empty() || id == scope.cluster_id) continue;
    return Fail("ForeignVolumes",
                fmt::format("the volume of {} belongs to cluster {}, not to {}; if its data is not "
                            "needed, delete the PVC data-{} and the pod",
                            server->pod, id, scope.cluster_id, server->pod));
  }
  return Done();
}

Outcome JoinChosen(Scope& scope) {
  Outcome worst;
  for (uint64_t gid : scope.roster.chosen) {
    const catalog::Group* group = scope.FindGroup(gid);
    if (group != nullptr && shard::HasJoined(*group)) continue;
    Outcome outcome = Join(scope, gid);
    // A failed call may have taken seconds, and the next pass has repairs to look for.
    if (outcome.kind == Outcome::Kind::kRetry) return outcome;
    KeepWorse(outcome, &worst);
  }
  return worst;
}

Outcome AssignSlots(Scope& scope) {
  if (!scope.roster.founding || scope.stands_by) return Done();
  if (Outcome outcome = JoinChosen(scope); !outcome.done()) return outcome;
  for (const auto& [gid, slots] : FirstShares(scope)) {
    if (absl::Status s = scope.database.Move(gid, slots); !s.ok()) return Retry("Creating", s);
  }
  return Wait("Creating", "assigning slots to the shard groups", OnServers());
}

}  // namespace kdb::tasks
