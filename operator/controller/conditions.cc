#include "operator/controller/conditions.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/resources/names.h"
#include "operator/tasks/obstacles.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/rollouts.h"
#include "pkg/base/log_trouble.h"
#include "pkg/shard/group_name.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/slot.h"

namespace kdb::controller {
namespace {

using std::chrono::seconds;
using tasks::Outcome;
using tasks::Scope;
using tasks::Server;

constexpr seconds kObstaclePatience{15};
constexpr seconds kSchedulingPatience{120};  // an autoscaler may be adding a node
constexpr seconds kLongestPatience{600};     // for one step of a roll, and for all other waits

// Somebody may have added a member by hand, on a server elsewhere.
std::optional<tasks::Problem> FindMembersWithoutPod(const Scope& scope) {
  for (const catalog::Group* group : scope.AllGroups()) {
    if (!shard::HasJoined(*group)) continue;
    const auto& members = group->members();
    const bool all_have = std::all_of(members.begin(), members.end(), [&](const auto& member) {
      return scope.At(member.address()) != nullptr;
    });
    if (all_have) continue;
    return tasks::Problem{"MembersUnavailable",
                          fmt::format("{} has a member that runs in none of its pods: `kdbctl "
                                      "member list` shows it",
                                      shard::GroupName(group->gid()))};
  }
  return std::nullopt;
}

bool HasFullDisk(const shardpb::StatusReply& status) {
  // Older servers send only the text.
  if (status.trouble_code() == shardpb::StatusReply::NO_CODE) {
    return status.trouble().find("disk") != std::string::npos;
  }
  return status.trouble_code() == shardpb::StatusReply::DISK_FULL;
}

std::optional<tasks::Problem> TroubleOf(const Scope& scope) {
  if (auto problem = FindMembersWithoutPod(scope)) return problem;
  const std::vector<const Server*> servers = VitalServers(scope);
  for (const Server* server : servers) {
    if (!server->status || server->status->trouble().empty()) continue;
    return tasks::Problem{HasFullDisk(*server->status) ? "DiskFull" : "MembersUnavailable",
                          fmt::format("{}: {}", server->pod, server->status->trouble())};
  }
  for (const Server* server : servers) {
    if (IsHealthy(scope, *server)) continue;
    return tasks::Problem{"MembersUnavailable", fmt::format("{} is not ready", server->pod)};
  }
  const int ready = ReadyProxies(scope);
  if (ready >= scope.cluster.proxy.replicas) return std::nullopt;
  return tasks::Problem{"ProxiesUnavailable", fmt::format("{} of {} proxies are ready", ready,
                                                          scope.cluster.proxy.replicas)};
}

Condition Obstructed(const tasks::Problem& cause) {
  return {"False", cause.reason, cause.message,
          cause.reason == "Unschedulable" ? kSchedulingPatience : kObstaclePatience};
}

// A member catches up, which takes hours with much data.
bool CopiesData(const Scope& scope) {
  return std::any_of(scope.servers.begin(), scope.servers.end(), [&](const Server& server) {
    const kube::Object pod = scope.PodOf(server);
    return scope.Lag(server) && !scope.KeepsUp(server) && !server.IsQuarantined() &&
           !NamesTrouble(server.status->trouble(), kNoProgress) && pod != nullptr &&
           !kube::IsDeleting(*pod);
  });
}

bool HasLeader(const Scope& scope, uint64_t gid) {
  const auto group = scope.Group(gid);
  return std::any_of(group.begin(), group.end(), [](const Server* s) { return s->Leads(); });
}

Condition NoProxies(const Scope& scope) {
  return {"False", "NoProxies",
          scope.cluster.proxy.replicas == 0 ? "spec.proxy.replicas is 0" : "no proxy is ready"};
}

// Without a catalog, it is not known which groups own slots.
Condition AvailableWithoutMeta(const Scope& scope, const Outcome& outcome) {
  const tasks::Gids& gids = scope.roster.core;
  if (std::none_of(gids.begin(), gids.end(), [&](uint64_t gid) { return HasLeader(scope, gid); })) {
    return {"False", "NoLeader", "meta does not answer, and no shard group has a leader"};
  }
  if (ReadyProxies(scope) == 0) return NoProxies(scope);
  return {"Unknown", outcome.done() ? "MetaUnavailable" : outcome.reason,
          "meta does not answer; proxies and shard groups go on without it"};
}

}  // namespace

std::vector<const Server*> VitalServers(const Scope& scope) {
  const tasks::Gids vital = scope.VitalGroups();
  std::vector<const Server*> servers;
  for (const Server& server : scope.servers) {
    if (vital.contains(server.gid)) servers.push_back(&server);
  }
  return servers;
}

bool IsHealthy(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  return pod != nullptr && tasks::IsReady(*pod) && server.status && scope.Lag(server).has_value();
}

int ReadyProxies(const Scope& scope) {
  const kube::Object deployment =
      scope.store.Get(kube::kDeployment, scope.cluster.ns, resources::ProxyName(scope.cluster));
  return deployment == nullptr ? 0 : kube::At<int>(*deployment, "/status/readyReplicas", 0);
}

Condition Ready(const Scope& scope, const Outcome& outcome) {
  if (outcome.kind == Outcome::Kind::kFail) {
    return {"False", outcome.reason, outcome.message, seconds(0)};
  }
  if (scope.cluster.hibernate && !scope.cluster.paused) {
    if (!outcome.done()) return {"False", outcome.reason, outcome.message, kLongestPatience};
    return {"True", "Hibernated", "no pod runs, as specified; the volumes stay"};
  }
  const std::optional<tasks::Problem> trouble = TroubleOf(scope);
  const std::optional<std::string> outdated = tasks::OutdatedPod(scope, scope.VitalGroups());
  if (outcome.done() && !trouble && !outdated) {
    return {"True", "Healthy", "every member and proxy works"};
  }
  // A replacement needs nobody's help, although its pod may fit on no node for a while.
  if (outcome.reason == "NodeLost") return {"False", outcome.reason, outcome.message};
  // A rescue reports its own obstacles, and takes hours with much data.
  if (outcome.reason == "Rescuing") return {"False", outcome.reason, outcome.message};
  // The cause comes before what follows from it.
  tasks::Gids needed = scope.VitalGroups();
  std::erase_if(needed, [&](uint64_t gid) { return scope.outage.IsGivenUp(gid); });
  if (auto cause = tasks::FindObstacle(scope, needed)) return Obstructed(*cause);
  if (trouble && trouble->reason == "DiskFull") return Obstructed(*trouble);
  Condition ready{"False", outcome.reason, outcome.message};
  if (outcome.done() && outdated) {
    ready = {"False", "Restarting", *outdated + " runs an older template"};
  } else if (outcome.done()) {
    ready = {"False", trouble->reason, trouble->message};
  }
  const bool may_last = CopiesData(scope) || ready.reason == "Restoring";
  if (!scope.cluster.paused && !may_last) ready.patience = kLongestPatience;
  return ready;
}

// Clients are served: every slot's group has a leader, and there is a proxy.
Condition Available(const Scope& scope, const Outcome& outcome) {
  if (scope.cluster.hibernate && ReadyProxies(scope) == 0) {
    return {"False", "Hibernated", "spec.hibernate is true"};
  }
  if (scope.cluster_id.empty()) return {"False", "Creating", "the cluster is being created"};
  if (!scope.catalog) return AvailableWithoutMeta(scope, outcome);
  size_t owned = 0;
  for (const catalog::SlotRange& range : scope.catalog->slots()) {
    owned += range.last() - range.first() + 1;
  }
  if (owned < shard::kSlots) return {"False", "Creating", "some slots have no owner yet"};
  for (uint64_t gid : tasks::SlotOwners(*scope.catalog)) {
    if (HasLeader(scope, gid)) continue;
    return {"False", "NoLeader", fmt::format("shard group {} has no leader", gid)};
  }
  if (ReadyProxies(scope) == 0) return NoProxies(scope);
  return {"True", "Serving", "clients are served"};
}

// Scaling that waits for a user is still True: scripts wait for False to know that it is over.
Condition Progressing(const Scope& scope, const Outcome& outcome, const Outcome& scaling,
                      const Condition& ready) {
  if (outcome.kind == Outcome::Kind::kFail) {
    return {scaling.done() ? "False" : "True", outcome.reason, outcome.message};
  }
  if (!outcome.done()) return {"True", outcome.reason, outcome.message};
  if (!scaling.done()) return {"True", scaling.reason, scaling.message};
  if (scope.cluster.paused) return {"Unknown", "Paused", "the operator does not compare the spec"};
  if (std::string_view(ready.status) == "True") return {"False", "Done", "all is as specified"};
  return {"True", ready.reason, "waiting for pods"};
}

Condition StallWatch::Check(const Scope& scope, const Condition& ready, const Outcome& scaling) {
  const bool rolls = ready.reason == "Restarting";
  const std::string reason = rolls ? "RollStuck" : ready.reason;
  // A roll's message changes with each step.
  const std::string state =
      fmt::format("{} {} {}", scope.cluster.generation, reason, rolls ? ready.message : "");
  if (state != state_) {
    // A new operator goes on from the status that the last one wrote.
    const kube::Json& before = ConditionIn(scope.cluster.status, "Stalled");
    const bool inherited =
        state_.empty() && kube::TextAt(before, "/reason") == reason &&
        kube::At<int64_t>(before, "/observedGeneration", 0) == scope.cluster.generation;
    since_ = scope.now - (inherited ? kLongestPatience : seconds(0));
    state_ = state;
  }
  if (ready.patience && scope.now - since_ >= *ready.patience)
    return {"True", reason, ready.message};
  if (scaling.kind == Outcome::Kind::kFail && scaling.reason != "Unschedulable") {
    return {"True", scaling.reason, scaling.message};
  }
  return {"False", "NoFailure", "the operator needs no help"};
}

std::string RestoreCaveat(const kube::Json& restored) {
  const std::string time = kube::TextAt(restored, "/time");
  if (kube::At<bool>(restored, "/keptVolumes", false)) {
    return fmt::format(
        "nothing was restored: kept volumes have the data of an earlier restore{}, and all writes "
        "since. To restore again, delete this KDBCluster and its claims first",
        time.empty() ? "" : " to " + time);
  }
  std::string caveat;
  for (const kube::Json& warning : kube::PartAt(restored, "/warnings")) {
    caveat += caveat.empty() ? fmt::format("restored to {}, with warnings: ", time) : ". ";
    caveat += kube::TextAt(warning, "");
  }
  return caveat;
}

const kube::Json& ConditionIn(const kube::Json& status, const std::string& type) {
  for (const kube::Json& condition : kube::PartAt(status, "/conditions")) {
    if (kube::TextAt(condition, "/type") == type) return condition;
  }
  return kube::PartAt(status, "/none");
}

}  // namespace kdb::controller
