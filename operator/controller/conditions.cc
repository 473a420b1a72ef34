#include "operator/controller/conditions.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "operator/resources/names.h"
#include "operator/tasks/leaders.h"
#include "operator/tasks/obstacles.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/storage/claim_templates.h"
#include "pkg/shard/group_name.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/slot.h"

namespace kdb::controller {
namespace {

using tasks::Outcome;
using tasks::Scope;
using tasks::Server;

// Somebody may have added a member by hand, on a server elsewhere.
std::optional<Outcome> FindMembersWithoutPod(const Scope& scope) {
  for (const catalog::Group* group : scope.AllGroups()) {
    if (!shard::HasJoined(*group)) continue;
    const auto& members = group->members();
    const bool all_have = std::all_of(members.begin(), members.end(), [&](const auto& member) {
      return scope.At(member.address()) != nullptr;
    });
    if (all_have) continue;
    return tasks::Wait("MembersUnavailable",
                       fmt::format("{} has a member that runs in none of its pods: `kdbctl "
                                   "member list` shows it",
                                   shard::GroupName(group->gid())),
                       tasks::OnServers());
  }
  return std::nullopt;
}

std::optional<tasks::Problem> FindFullDisk(const Scope& scope) {
  for (const Server* server : VitalServers(scope)) {
    if (!server->status || server->status->trouble_code() != shardpb::StatusReply::DISK_FULL)
      continue;
    return tasks::Problem{"DiskFull",
                          fmt::format("{}: {}", server->pod, server->status->trouble())};
  }
  return std::nullopt;
}

struct ProxyGrowth {
  int reached = 0;  // ready proxies, while none was missing but new ones
  std::optional<std::chrono::nanoseconds> since;
};

// Proxies that a higher number adds get time to start. An autoscaler raises the number often.
bool ProxiesSuffice(const Scope& scope, int ready) {
  constexpr std::chrono::minutes kTimeToAdd{2};
  ProxyGrowth& growth = scope.memory.Of<ProxyGrowth>();
  const int wanted = scope.cluster.proxy.replicas;
  if (ready >= wanted || (growth.reached > 0 && ready > growth.reached)) {
    growth = {.reached = std::min(ready, wanted), .since = std::nullopt};
  }
  if (ready >= wanted) return true;
  if (growth.reached == 0 || ready < growth.reached) return false;
  if (!growth.since) growth.since = scope.now;
  return scope.now - *growth.since < kTimeToAdd;
}

// Returns what the pods still have to do when all tasks are done.
Outcome AwaitPods(const Scope& scope) {
  if (const auto outdated = tasks::OutdatedPod(scope, scope.VitalGroups())) {
    return tasks::Wait("Restarting", *outdated + " runs an older template",
                       tasks::OnPod(*outdated));
  }
  if (auto outcome = FindMembersWithoutPod(scope)) return *outcome;
  const std::vector<const Server*> servers = VitalServers(scope);
  for (const Server* server : servers) {
    if (!server->status || server->status->trouble().empty()) continue;
    return tasks::Wait("MembersUnavailable",
                       fmt::format("{}: {}", server->pod, server->status->trouble()),
                       tasks::OnPod(server->pod));
  }
  for (const Server* server : servers) {
    if (IsHealthy(scope, *server)) continue;
    return tasks::Wait("MembersUnavailable", server->pod + " is not ready",
                       tasks::OnPod(server->pod));
  }
  const int ready = ReadyProxies(scope);
  if (scope.stands_by || ProxiesSuffice(scope, ready)) return tasks::Done();
  return tasks::Wait(
      "ProxiesUnavailable",
      fmt::format("{} of {} proxies are ready", ready, scope.cluster.proxy.replicas),
      {kube::kDeployment, resources::ProxyName(scope.cluster), std::to_string(ready)});
}

// A rolling restart starts a new proxy first, although only an old proxy's place may be left.
bool ExtraProxyLacksRoom(const Scope& scope, const tasks::Problem& cause) {
  const api::Proxies& proxy = scope.cluster.proxy;
  return cause.LacksRoom() &&
         kube::LabelOf(*cause.subject, resources::kComponentLabel) == "proxy" &&
         proxy.max_unavailable == 0 && ReadyProxies(scope) >= proxy.replicas;
}

// The user may have chosen a pool of nodes with other processors.
std::string AdviceOnArchitecture(const Scope& scope, const tasks::Problem& cause) {
  if (!cause.selector_excludes_nodes) return "";
  const auto known = scope.cluster.architectures.find(tasks::GroupOfObject(*cause.subject));
  if (known == scope.cluster.architectures.end()) return "";
  return fmt::format(
      ". The group runs only on {}: for another architecture, set {} in the nodeSelector of "
      "spec.shards.podTemplate",
      known->second, api::kArchitectureLabel);
}

std::optional<tasks::Problem> FindCause(const Scope& scope) {
  tasks::Gids needed = scope.VitalGroups();
  std::erase_if(needed, [&](uint64_t gid) { return scope.outage.IsGivenUp(gid); });
  std::optional<tasks::Problem> cause = tasks::FindObstacle(scope, needed);
  if (cause && ExtraProxyLacksRoom(scope, *cause)) {
    cause->message += ". To let an old proxy make room, set spec.proxy.maxUnavailable to 1";
  }
  if (cause) cause->message += AdviceOnArchitecture(scope, *cause);
  return cause ? cause : FindFullDisk(scope);
}

// The advice of a failure often needs pods, so it also says why Kubernetes does not run them.
Condition Failed(const Scope& scope, const Outcome& outcome) {
  Condition failed{"False", outcome.reason, outcome.message, outcome.awaited};
  auto cause = tasks::FindObstacle(scope, scope.VitalGroups());
  if (!cause && !scope.refused_image.empty()) cause = FindFullDisk(scope);
  if (cause && outcome.message.find(cause->message) == std::string::npos) {
    failed.message += ". Also, " + cause->message;
  }
  if (scope.stands_by && (outcome.reason == "NoMajority" || outcome.reason == "MetaLost")) {
    failed.message =
        "this standby has only a copy, so if its members are lost, delete this KDBCluster and its "
        "PVCs, and create it again. " +
        failed.message;
  }
  return failed;
}

std::string NoteOnOtherClasses(const Scope& scope) {
  std::set<std::string> of_meta;
  std::set<std::string> of_shards;
  for (const Server* server : VitalServers(scope)) {
    const kube::Object claim = scope.ClaimOf(*server);
    if (claim == nullptr) continue;
    if (tasks::HasOtherClass(scope.cluster.ServersOf(server->gid), *claim)) {
      return "; some volumes have a StorageClass that differs from the spec: set spec.moveMembers "
             "to replace them";
    }
    (server->gid == 0 ? of_meta : of_shards).insert(kube::TextAt(*claim, "/spec/storageClassName"));
  }
  if (of_meta.size() <= 1 && of_shards.size() <= 1) return "";
  return "; the volumes have different classes: set a className and spec.moveMembers to give all "
         "volumes one class";
}

std::string NoteOnKeptSizes(const Scope& scope) {
  std::string note;
  for (const auto& [field, size] : scope.kept_sizes) {
    note += fmt::format(
        "; the volumes keep {}, although {} is lower: set spec.moveMembers to shrink them", size,
        field);
  }
  return note;
}

// The zone's name may be mistyped.
std::string NoteOnLeaderZone(const Scope& scope) {
  if (scope.cluster.leader_zone.empty()) return "";
  const auto is_there = [&](const Server* server) { return tasks::IsInLeaderZone(scope, *server); };
  for (const uint64_t gid : scope.VitalGroups()) {
    if (gid == 0 || std::ranges::any_of(scope.Group(gid), is_there)) continue;
    return fmt::format("; {} has no member in the zone {} of spec.shards.leaderZone",
                       shard::GroupName(gid), scope.cluster.leader_zone);
  }
  return "";
}

// A standby and a demoted cluster are as they should be, although they serve nobody.
Condition Healthy(const Scope& scope) {
  const std::string notes =
      NoteOnOtherClasses(scope) + NoteOnKeptSizes(scope) + NoteOnLeaderZone(scope);
  if (scope.stands_by) {
    const bool scales = std::cmp_not_equal(scope.roster.core.size(), scope.cluster.shard_groups);
    return {"True", "Standby",
            "all members of the standby and its replayer are healthy" + notes +
                (scales ? "; spec.shards.count applies after the promotion" : "")};
  }
  if (scope.demoted) {
    return {"True", "Demoted",
            "the cluster is demoted; its members and proxies are healthy" + notes};
  }
  return {"True", "Healthy", "all members and proxies are healthy" + notes};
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
          "meta does not answer; proxies and shard groups keep serving without meta"};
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
  if (outcome.kind == Outcome::Kind::kFail) return Failed(scope, outcome);
  const bool asleep = scope.cluster.hibernate && !scope.cluster.paused;
  if (asleep && outcome.done()) {
    return {"True", "Hibernated",
            "the cluster is hibernated: no pods run, and the volumes are kept"};
  }
  const Outcome wait = outcome.done() ? AwaitPods(scope) : outcome;
  if (wait.done()) return Healthy(scope);
  // The cause comes before what follows from it.
  if (const auto cause = asleep || wait.awaited.IsExplained() ? std::nullopt : FindCause(scope)) {
    return {"False", cause->reason, cause->message, tasks::Awaited{.limit = cause->limit}};
  }
  Condition ready{"False", wait.reason, wait.message};
  if (!scope.cluster.paused) ready.awaited = wait.awaited;
  return ready;
}

// Clients are served: every slot's group has a leader, and there is a proxy.
Condition Available(const Scope& scope, const Outcome& outcome) {
  if (scope.cluster.hibernate && ReadyProxies(scope) == 0) {
    return {"False", "Hibernated", "spec.hibernate is true"};
  }
  if (scope.cluster_id.empty()) return {"False", "Creating", "the cluster is being created"};
  if (scope.stands_by) return {"False", "Standby", "a standby serves nothing until its promotion"};
  if (scope.demoted) return {"False", "Demoted", "clients get -READONLY"};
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
  if (scope.cluster.paused)
    return {"Unknown", "Paused", "spec.paused is true, so the operator does not apply the spec"};
  if (std::string_view(ready.status) != "True") return {"True", ready.reason, "waiting for pods"};
  if (ReadyProxies(scope) < scope.cluster.ProxiesWanted()) {
    return {"True", "WaitingForPods", "more proxies are starting"};
  }
  return {"False", "Done", "the cluster matches its spec"};
}

std::optional<Condition> UnlessDone(const tasks::Scope& scope, const tasks::Pass& pass,
                                    std::string_view task) {
  if (scope.cluster.paused) return Condition{"Unknown", "Paused", "spec.paused is true"};
  if (scope.cluster.hibernate) return Condition{"Unknown", "Hibernated", "spec.hibernate is true"};
  if (!pass.Ran(task)) {
    if (scope.stands_by) return Condition{"Unknown", "Standby", "this waits for the promotion"};
    if (scope.demoted) return Condition{"Unknown", "Demoted", "a demoted cluster does not change"};
    return Condition{"Unknown", "WaitingForPods", "the condition Ready says what is missing"};
  }
  const tasks::Outcome outcome = pass.Of(task);
  if (outcome.done()) return std::nullopt;
  return Condition{outcome.kind == tasks::Outcome::Kind::kFail ? "False" : "Unknown",
                   outcome.reason, outcome.message};
}

std::optional<Condition> RoomToGrow(const Scope& scope, const tasks::Pass& pass) {
  if (scope.cluster.shard.storage_max_size.empty()) return std::nullopt;
  return UnlessDone(scope, pass, "growth")
      .value_or(
          Condition{"True", "BelowMaximum", "the volumes are below spec.shards.storage.maxSize"});
}

Condition SourcePaused(const kube::Json& progress) {
  const std::string phase = kube::TextAt(progress, "/phase");
  const std::string message = kube::TextAt(progress, "/message");
  if (phase == "Pausing" || phase == "ClientsMayMove") return {"True", "Cutover", message};
  if (phase != "Unknown")
    return {"False", "NotPaused", "the import does not pause the source's writes"};
  return {kube::At<bool>(progress, "/cutoverStarted", false) ? "Unknown" : "False",
          "ImportUnreadable", message};
}

std::string RestoreCaveat(const kube::Json& restored) {
  const std::string time = kube::TextAt(restored, "/time");
  if (kube::At<bool>(restored, "/keptVolumes", false)) {
    return fmt::format(
        "nothing was restored: kept volumes have the data of an earlier restore{}, and all writes "
        "since. To restore again, delete this KDBCluster and its PVCs first",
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
