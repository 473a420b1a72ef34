#include "operator/tasks/replacing/member_moves.h"

#include <fmt/format.h>

#include "operator/tasks/objects.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/scaling_checks.h"

namespace kdb::tasks {

Outcome AwaitCalm(const Scope& scope) {
  const auto wait = [](const std::string& what, Awaited awaited) {
    return Wait("MovingMembers", "members move after " + what, std::move(awaited));
  };
  if (!scope.moves) return wait("meta's leader has answered", OnServers());
  if (!scope.outage.groups.empty() || scope.catalog->has_rescue()) {
    return wait("the quorum-loss recovery", OnServers());
  }
  if (!scope.catalog->moves().empty() || scope.catalog->plan_due() || scope.roster.founding) {
    return wait("the slot migrations", OnServers(ProgressOfSlots(scope)));
  }
  const auto outdated = OutdatedPod(scope, scope.VitalGroups());
  return outdated ? wait("the restart of " + *outdated, OnPod(*outdated)) : Done();
}

Outcome AwaitWholeGroup(const Scope& scope, uint64_t gid) {
  const std::vector<const Server*> servers = scope.Group(gid);
  for (const Server* server : servers) {
    if (scope.IsWell(*server) && !scope.LosesVolume(*server) && scope.ClaimOf(*server)) continue;
    return Wait("MovingMembers", fmt::format("the next member moves when {} is ready", server->pod),
                OnPod(server->pod));
  }
  const int replicas = scope.cluster.ServersOf(gid).replicas;
  if (scope.MembersAreCertain(gid) && scope.FindGroup(gid)->members_size() == replicas &&
      static_cast<int>(servers.size()) == replicas) {
    return Done();
  }
  return Wait("MovingMembers",
              "the next member moves when its group has the specified number of members",
              OnServers());
}

Outcome HandOver(Scope& scope, const Server& server) {
  if (!server.Leads()) return Done();
  const absl::Status status =
      scope.database.Cordon(server.gid, server.status->member_id(), kCordon);
  if (!status.ok()) return Retry("MovingMembers", status);
  return Wait("MovingMembers",
              fmt::format("{} is transferring leadership before it moves", server.pod),
              OnPod(server.pod));
}

Outcome GiveUpVolume(Scope& scope, const Server& server, const std::string& why) {
  if (Outcome outcome = HandOver(scope, server); !outcome.done()) return outcome;
  const kube::Object claim = scope.ClaimOf(server);
  const absl::Status status =
      claim == nullptr ? absl::OkStatus() : DeleteObject(scope, kube::kVolumeClaim, *claim);
  if (!status.ok()) return ApiError(status);
  return Wait("MovingMembers", fmt::format("{} gets a new volume, {}", server.pod, why),
              OnPod(server.pod));
}

}  // namespace kdb::tasks
