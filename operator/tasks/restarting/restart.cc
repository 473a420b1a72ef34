// A StatefulSet's pods keep the template that they were made from until they are deleted. A roll
// never takes a member that serves unless all others of its group keep up, and it stops at the
// first pod that fails with the new template.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "operator/resources/names.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// The server's pod if it runs an old template and nobody has deleted it yet; else null.
kube::Object OldPodOf(const Scope& scope, const Server& server) {
  kube::Object pod = scope.PodOf(server);
  const bool old =
      pod != nullptr && !kube::IsDeleting(*pod) && RunsOldTemplate(scope, server.gid, *pod);
  return old ? pod : nullptr;
}

Outcome RestartNow(Scope& scope, const Server& server, const kube::Json& pod) {
  // Meta's data can be recovered from the shard groups.
  if (server.gid != 0) {
    const absl::StatusOr<bool> deleted = ClaimIsBeingDeleted(scope, server);
    if (!deleted.ok()) return Retry("Restarting", deleted.status());
    if (*deleted) {
      return Wait("Restarting", server.pod + " is not restarted, because its PVC is being deleted",
                  OnPod(server.pod));
    }
  }
  const absl::Status status = TakePod(scope, pod);
  if (absl::IsResourceExhausted(status)) {
    return Wait("Restarting",
                fmt::format("{} restarts when its disruption budget allows", server.pod),
                OnPod(server.pod));
  }
  if (!status.ok()) return Retry("Restarting", status);
  return Wait("Restarting", fmt::format("{} is restarting with its new template", server.pod),
              OnPod(server.pod));
}

// Leadership moves first, so that no client waits for an election.
Outcome Restart(Scope& scope, const Server& server, const kube::Json& pod) {
  if (!server.Leads() || scope.Group(server.gid).size() == 1) return RestartNow(scope, server, pod);
  absl::Status status = scope.database.Cordon(server.gid, server.status->member_id(), kCordon);
  if (!status.ok()) return Retry("Restarting", status);
  return Wait("Restarting",
              fmt::format("{} is transferring leadership before it restarts", server.pod),
              OnPod(server.pod));
}

// The other members of the server's group. Without a catalog, every server may be one.
std::vector<const Server*> Peers(const Scope& scope, const Server& server) {
  std::vector<const Server*> peers = scope.Group(server.gid);
  const bool listed = scope.FindGroup(server.gid) != nullptr;
  std::erase_if(peers,
                [&](const Server* s) { return s == &server || (listed && !scope.IsMember(*s)); });
  return peers;
}

// The server's pod is being replaced, and its node is there to do that.
bool IsRestarting(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  return pod == nullptr || (kube::IsDeleting(*pod) && !AbsenceOfNode(scope, *pod));
}

// The server has the new template and does not work. A server that only lacks its group or a node
// says nothing about the template.
bool FailsWithNewTemplate(const Scope& scope, const Server& server, const kube::Json& pod) {
  if (kube::TextAt(pod, "/spec/nodeName").empty() || AbsenceOfNode(scope, pod)) return false;
  return ProblemOf(pod) || !server.status || scope.KeepsUp(server) ||
         server.status->trouble_code() == shardpb::StatusReply::DISK_FULL;
}

// Some server of the component, in any group, fails with the new template, and none works with it.
bool NewTemplateIsInDoubt(const Scope& scope, const std::string& component) {
  bool fails = false;
  for (const Server& server : scope.servers) {
    const kube::Object pod =
        resources::ComponentOf(server.gid) == component ? scope.PodOf(server) : nullptr;
    if (pod == nullptr || RunsOldTemplate(scope, server.gid, *pod)) continue;
    if (IsReady(*pod)) return false;
    fails |= FailsWithNewTemplate(scope, server, *pod);
  }
  return fails;
}

// The server has never run in this pod, or Kubernetes cannot start it again. Deleting the pod then
// loses nothing, unless its claim is being deleted.
bool NeverStarts(const Server& server, const kube::Json& pod) {
  const std::string container = resources::ContainerName(server.gid);
  if (!ContainerHasRun(pod, container)) return true;
  const std::optional<Problem> problem = ProblemOf(pod);
  return problem && problem->reason != "ServersFail" && !ContainerRuns(pod, container);
}

// Decides about an old pod that has started and is not ready. Its server may serve all the same, if
// a sidecar is at fault or its disk is full.
bool MayRenew(const Scope& scope, const Server& server, const kube::Json& pod) {
  const std::vector<const Server*> peers = Peers(scope, server);
  const auto restarts = [&](const Server* peer) { return IsRestarting(scope, *peer); };
  if (std::any_of(peers.begin(), peers.end(), restarts)) return false;
  if (NewTemplateIsInDoubt(scope, resources::ComponentOf(server.gid))) return false;
  // The shard groups get a new image first, and show whether it works.
  if (server.gid == 0 && !ProblemOf(pod) && NewTemplateIsInDoubt(scope, "shard")) return false;
  const std::string container = resources::ContainerName(server.gid);
  if (!ContainerRuns(pod, container)) return ProblemOf(pod).has_value();
  if (!scope.Votes(server) && !ContainerIsReady(pod, container)) return true;
  return std::all_of(peers.begin(), peers.end(),
                     [&](const Server* s) { return scope.KeepsUp(*s) && !scope.LosesVolume(*s); });
}

Outcome RenewGroup(Scope& scope, uint64_t gid) {
  std::vector<const Server*> servers = scope.Group(gid);
  std::stable_partition(servers.begin(), servers.end(),
                        [](const Server* s) { return !s->Leads(); });
  for (const Server* server : servers) {
    const kube::Object pod = OldPodOf(scope, *server);
    if (pod == nullptr || IsReady(*pod)) continue;
    const bool never_starts = NeverStarts(*server, *pod);
    // A deleted claim's volume goes with the pod. The repair decides that, but it needs meta, which
    // can be recovered from the shard groups.
    if (scope.LosesVolume(*server) && !(never_starts && gid == 0 && !scope.catalog)) continue;
    // A rescue reads from the survivors of an abandoned group.
    if (!never_starts && scope.outage.IsAbandoned(gid)) continue;
    if (!never_starts && !MayRenew(scope, *server, *pod)) continue;
    Outcome outcome = Restart(scope, *server, *pod);
    if (outcome.kind == Outcome::Kind::kRetry) return outcome;
    if (!never_starts && ContainerRuns(*pod, resources::ContainerName(gid))) break;
  }
  return Done();
}

// Returns what a roll has to wait for from this server, or null. A group that loses members must
// not lose another one to the roll.
const char* AwaitedFrom(const Scope& scope, const Server& server) {
  if (scope.LosesVolume(server)) return "is replaced";
  if (!scope.IsWell(server)) return "is ready";
  return server.ordinal < scope.cluster.ServersOf(server.gid).replicas ? nullptr
                                                                       : "has left its group";
}

}  // namespace

Outcome RenewStuckPods(Scope& scope) {
  Gids gids;
  for (const Server& server : scope.servers) gids.insert(server.gid);
  Outcome worst;
  for (uint64_t gid : gids) {
    if (MakesNewPods(scope, gid)) KeepWorse(RenewGroup(scope, gid), &worst);
  }
  return worst;
}

// Groups that have not joined or are given up are left out: they may never get their pods.
Outcome RestartServers(Scope& scope) {
  const auto rolls = [&](const Server& server) {
    return scope.IsCore(server.gid) && !scope.outage.IsGivenUp(server.gid);
  };
  std::vector<std::pair<const Server*, kube::Object>> outdated;
  for (const Server& server : scope.servers) {
    kube::Object pod = rolls(server) ? OldPodOf(scope, server) : nullptr;
    if (pod != nullptr) outdated.emplace_back(&server, std::move(pod));
  }
  if (outdated.empty()) return Done();
  const bool rescues = !scope.outage.accepted.empty() || scope.catalog->has_rescue();
  if (rescues && !scope.rescue_is_stuck) {
    return Wait("Restarting",
                "servers with an older template restart after the quorum-loss recovery",
                OnServers());
  }
  for (const Server& server : scope.servers) {
    const char* awaited = rolls(server) ? AwaitedFrom(scope, server) : nullptr;
    if (awaited == nullptr) continue;
    return Wait("Restarting",
                fmt::format("{} servers run an older template; the next one restarts when {} {}",
                            outdated.size(), server.pod, awaited),
                OnPod(server.pod, ProgressOfRoll(scope)));
  }
  // Meta goes last, and in each group the leader.
  const auto& [server, pod] =
      *std::min_element(outdated.begin(), outdated.end(), [](const auto& a, const auto& b) {
        return std::pair(a.first->gid == 0, a.first->Leads()) <
               std::pair(b.first->gid == 0, b.first->Leads());
      });
  if (!MakesNewPods(scope, server->gid)) {
    return Wait("Restarting", "waiting for Kubernetes to apply the new template",
                {kube::kStatefulSet, resources::ServersName(scope.cluster, server->gid)});
  }
  return Restart(scope, *server, *pod);
}

}  // namespace kdb::tasks
