#include "operator/controller/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "operator/resources/names.h"
#include "operator/tasks/obstacles.h"
#include "operator/tasks/pods.h"
#include "pkg/shard/group_name.h"
#include "pkg/shard/slot.h"

namespace kdb::controller {
namespace {

using kube::Json;
using tasks::Outcome;
using tasks::Scope;
using tasks::Server;

// Members that are a little behind are so at any moment: a status that said it would change always.
constexpr uint64_t kLagWorthTelling = 10'000;

struct Condition {
  const char* status;  // True, False, Unknown
  std::string reason;
  std::string message;
};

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

std::string StateOf(const Scope& scope, const std::string& address, uint64_t id) {
  const Server* server = scope.At(address);
  if (server == nullptr || !server->status) return "unknown";
  return server->status->member_id() == id ? server->status->role() : "lost";
}

Json MemberJson(const Scope& scope, const catalog::Member& member) {
  Json json{{"id", member.id()},
            {"address", member.address()},
            {"state", StateOf(scope, member.address(), member.id())}};
  const Server* server = scope.At(member.address());
  if (server == nullptr) return json;
  const auto lag = scope.Lag(*server);
  if (lag.has_value()) json["lag"] = *lag < kLagWorthTelling ? 0 : *lag;
  return json;
}

Json GroupJson(const Scope& scope, const catalog::Group& group) {
  std::vector<shard::Slot> slots;
  for (const catalog::SlotRange& range : scope.catalog->slots()) {
    if (group.gid() == 0 || range.gid() != group.gid()) continue;
    for (uint32_t slot = range.first(); slot <= range.last(); ++slot) slots.push_back(slot);
  }
  Json json{{"gid", group.gid()}, {"leader", 0}, {"members", Json::array()}};
  json["state"] = group.state() == catalog::Group::LEAVING ? "Leaving"
                  : tasks::HasJoined(group)                ? "Joined"
                                                           : "Joining";
  if (group.gid() != 0) json["slots"] = shard::FormatSlots(slots);
  for (const Server* server : scope.Group(group.gid())) {
    if (server->Leads()) json["leader"] = server->status->member_id();
  }
  for (const catalog::Member& member : group.members()) {
    json["members"].push_back(MemberJson(scope, member));
  }
  return json;
}

Json Groups(const Scope& scope) {
  Json groups = Json::array();
  for (const catalog::Group* group : scope.AllGroups()) groups.push_back(GroupJson(scope, *group));
  for (uint64_t gid : scope.roster.waiting) {
    if (scope.FindGroup(gid) == nullptr) groups.push_back({{"gid", gid}, {"state", "Joining"}});
  }
  for (uint64_t gid : scope.roster.retired) groups.push_back({{"gid", gid}, {"state", "Retired"}});
  return groups;
}

int ReadyProxies(const Scope& scope) {
  const kube::Object deployment =
      scope.store.Get(kube::kDeployment, scope.cluster.ns, resources::ProxyName(scope.cluster));
  return deployment == nullptr ? 0 : kube::At<int>(*deployment, "/status/readyReplicas", 0);
}

// Clients are served: every slot's group has a leader, and there is a proxy.
Condition Available(const Scope& scope, const Outcome& outcome) {
  if (scope.cluster_id.empty()) return {"False", "Creating", "the cluster is being created"};
  if (!scope.catalog) {
    return {"Unknown", outcome.done() ? "MetaUnavailable" : outcome.reason,
            "meta does not answer; running proxies and shard groups go on without it"};
  }
  size_t owned = 0;
  std::set<uint64_t> leaderless;
  for (const catalog::SlotRange& range : scope.catalog->slots()) {
    owned += range.last() - range.first() + 1;
    const auto group = scope.Group(range.gid());
    const bool led = std::any_of(group.begin(), group.end(),
                                 [](const Server* server) { return server->Leads(); });
    if (!led) leaderless.insert(range.gid());
  }
  if (owned < shard::kSlots) return {"False", "Creating", "some slots have no owner yet"};
  if (!leaderless.empty()) {
    return {"False", "NoLeader", fmt::format("shard group {} has no leader", *leaderless.begin())};
  }
  if (ReadyProxies(scope) > 0) return {"True", "Serving", "clients are served"};
  if (scope.cluster.proxy.replicas == 0) return {"False", "NoProxies", "spec.proxy.replicas is 0"};
  return {"False", "NoProxies", "no proxy is ready"};
}

// A cluster that was made anew may ask for fewer replicas than its groups have members.
std::optional<tasks::Problem> FindMembersWithoutPod(const Scope& scope) {
  for (const catalog::Group* group : scope.AllGroups()) {
    if (!tasks::HasJoined(*group)) continue;
    const auto& members = group->members();
    const bool all_have = std::all_of(members.begin(), members.end(), [&](const auto& member) {
      return scope.At(member.address()) != nullptr;
    });
    if (all_have) continue;
    return tasks::Problem{"MembersUnavailable",
                          fmt::format("{} has {} members, more than there are replicas: set "
                                      "spec.{}.replicas to {}",
                                      shard::GroupName(group->gid()), members.size(),
                                      group->gid() == 0 ? "meta" : "shards", members.size())};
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

Condition Ready(const Scope& scope, const Outcome& outcome) {
  if (outcome.kind == Outcome::Kind::kFail) return {"False", outcome.reason, outcome.message};
  std::optional<tasks::Problem> problem = TroubleOf(scope);
  if (outcome.done() && !problem) {
    return {"True", "Healthy", "every member and proxy works"};
  }
  // The cause, rather than what follows from it.
  if (auto cause = tasks::FindObstacle(scope, scope.VitalGroups())) {
    return {"False", cause->reason, cause->message};
  }
  if (!outcome.done()) return {"False", outcome.reason, outcome.message};
  return {"False", problem->reason, problem->message};
}

// If its tasks did not run, scaling is where the last status had it.
Outcome Scaling(const Scope& scope, const tasks::Pass& pass) {
  Outcome outcome = pass.Worst(tasks::Concern::kScaling);
  const std::string& before = scope.cluster.scaling;
  if (!outcome.done() || before.empty() || !pass.SkippedAny(tasks::Concern::kScaling)) {
    return outcome;
  }
  return tasks::Wait(before, "the operator is paused; moves that have begun go on");
}

// `summary` is a column of `kubectl get`.
Json ScalingJson(const Scope& scope, const Outcome& scaling) {
  const size_t left = scope.SlotsLeft();
  return {{"reason", scaling.reason},
          {"slotsLeft", left},
          {"summary",
           left == 0 ? scaling.reason : fmt::format("{}: {} slots left", scaling.reason, left)}};
}

// Scaling that waits for a user is still True: scripts wait for False to know that it is over.
Condition Progressing(const Outcome& outcome, const Outcome& scaling, const Condition& ready) {
  if (outcome.kind == Outcome::Kind::kFail) {
    return {scaling.done() ? "False" : "True", outcome.reason, outcome.message};
  }
  if (!outcome.done()) return {"True", outcome.reason, outcome.message};
  if (!scaling.done()) return {"True", scaling.reason, scaling.message};
  if (std::string_view(ready.status) == "True") return {"False", "Done", "all is as specified"};
  return {"True", ready.reason, "waiting for pods"};
}

// Whether every group goes on without any one node.
Condition FaultTolerant(const Scope& scope) {
  std::map<std::pair<uint64_t, std::string>, int> members;
  std::map<uint64_t, int> sizes;
  for (const Server* server : VitalServers(scope)) {
    const kube::Object pod = scope.PodOf(*server);
    const std::string node = pod == nullptr ? "" : kube::TextAt(*pod, "/spec/nodeName");
    if (node.empty()) return {"Unknown", "WaitingForPods", server->pod + " has no node yet"};
    ++members[{server->gid, node}];
    ++sizes[server->gid];
  }
  for (const auto& [place, count] : members) {
    const auto& [gid, node] = place;
    if (sizes[gid] - count > sizes[gid] / 2) continue;
    const std::string group = gid == 0 ? "meta" : fmt::format("shard group {}", gid);
    if (sizes[gid] == 1) return {"False", "SingleMember", group + " has one member only"};
    return {"False", "TooFewNodes",
            fmt::format("{} of {} members of {} run on node {}: without it the group stops. Add "
                        "nodes, then delete one of these pods at a time",
                        count, sizes[gid], group, node)};
  }
  return {"True", "Spread", "every group goes on without any one node"};
}

Json ConditionJson(const Scope& scope, const std::string& type, const Condition& condition,
                   const std::string& now) {
  Json json{{"type", type},
            {"status", condition.status},
            {"reason", condition.reason},
            {"message", condition.message},
            {"observedGeneration", scope.cluster.generation},
            {"lastTransitionTime", now}};
  const Json& before = ConditionIn(scope.cluster.status, type);
  if (kube::TextAt(before, "/status") == condition.status) {
    json["lastTransitionTime"] = kube::TextAt(before, "/lastTransitionTime");
  }
  return json;
}

std::string Versions(const Scope& scope) {
  std::set<std::string> versions;
  for (const Server& server : scope.servers) {
    if (server.status) versions.insert(server.status->version());
  }
  return fmt::format("{}", fmt::join(versions, ", "));
}

std::string ProxySelector(const api::Cluster& cluster) {
  std::string selector;
  const Json labels = resources::Selector(cluster, "proxy");
  for (const auto& [key, value] : labels.items()) {
    selector += fmt::format("{}{}={}", selector.empty() ? "" : ",", key, value.get<std::string>());
  }
  return selector;
}

}  // namespace

const Json& ConditionIn(const Json& status, const std::string& type) {
  for (const Json& condition : kube::PartAt(status, "/conditions")) {
    if (kube::TextAt(condition, "/type") == type) return condition;
  }
  return kube::PartAt(status, "/none");
}

Json StatusOf(const Scope& scope, const tasks::Pass& pass, const std::string& now) {
  const Outcome outcome = pass.Worst(tasks::Concern::kHealth);
  const Outcome scaling = Scaling(scope, pass);
  Condition ready = Ready(scope, outcome);
  if (scope.cluster.paused) ready.message += " (paused: the operator changes nothing)";
  const auto healthy =
      std::count_if(scope.servers.begin(), scope.servers.end(),
                    [&](const Server& server) { return IsHealthy(scope, server); });
  const kube::Object proxies =
      scope.store.Get(kube::kDeployment, scope.cluster.ns, resources::ProxyName(scope.cluster));
  Json status{
      {"observedGeneration", scope.cluster.generation},
      {"proxyReplicas", proxies == nullptr ? 0 : kube::At<int>(*proxies, "/status/replicas", 0)},
      {"proxySelector", ProxySelector(scope.cluster)},
      {"members", fmt::format("{}/{}", healthy, scope.servers.size())},
      {"conditions",
       {ConditionJson(scope, "Ready", ready, now),
        ConditionJson(scope, "Available", Available(scope, outcome), now),
        ConditionJson(scope, "Progressing", Progressing(outcome, scaling, ready), now),
        ConditionJson(scope, "FaultTolerant", FaultTolerant(scope), now)}}};
  if (!scope.cluster_id.empty()) status["clusterID"] = scope.cluster_id;
  if (std::string versions = Versions(scope); !versions.empty()) status["version"] = versions;
  if (!scaling.done()) status["scaling"] = ScalingJson(scope, scaling);
  if (scope.catalog) status["groups"] = Groups(scope);
  return status;
}

}  // namespace kdb::controller
