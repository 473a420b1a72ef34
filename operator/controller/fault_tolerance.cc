// The condition FaultTolerant: clients are still served without any one node, or any one zone.
#include <fmt/format.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "operator/controller/conditions.h"
#include "operator/resources/names.h"
#include "operator/tasks/pods.h"

namespace kdb::controller {
namespace {

// A group of servers, or the proxies.
struct Team {
  std::string name;
  std::string members;  // the word for them
  int size = 0;
  int needed = 0;                       // so many must work
  std::vector<std::string> nodes = {};  // of those that work
  std::string missing = {};             // a pod that does not
};

std::vector<Team> TeamsOf(const tasks::Scope& scope) {
  std::map<uint64_t, Team> groups;
  for (const tasks::Server* server : VitalServers(scope)) {
    if (scope.FindGroup(server->gid) != nullptr && !scope.IsMember(*server)) continue;
    Team& group = groups[server->gid];
    group.name = server->gid == 0 ? "meta" : fmt::format("shard group {}", server->gid);
    group.members = "members";
    group.needed = ++group.size / 2 + 1;
    const kube::Object pod = scope.PodOf(*server);
    if (pod != nullptr && scope.Votes(*server)) {
      group.nodes.push_back(kube::TextAt(*pod, "/spec/nodeName"));
    } else {
      group.missing = server->pod;
    }
  }
  std::vector<Team> teams;
  for (auto& [gid, group] : groups) teams.push_back(std::move(group));
  Team proxies{"the cluster", "proxies", scope.cluster.proxy.replicas, 1};
  for (const kube::Object& pod : scope.ProxyPods()) {
    if (tasks::IsReady(*pod)) proxies.nodes.push_back(kube::TextAt(*pod, "/spec/nodeName"));
  }
  teams.push_back(std::move(proxies));
  return teams;
}

// Returns a place without which too few are left, and how many run there.
std::optional<std::pair<std::string, int>> WeakPlace(const Team& team,
                                                     const std::vector<std::string>& places) {
  std::map<std::string, int> counts;
  for (const std::string& place : places) ++counts[place];
  for (const auto& [place, count] : counts) {
    if (!place.empty() && static_cast<int>(places.size()) - count < team.needed) {
      return std::pair(place, count);
    }
  }
  return std::nullopt;
}

std::optional<Condition> CheckNodes(const Team& team) {
  const bool proxies = team.members == "proxies";
  const auto working = static_cast<int>(team.nodes.size());
  if (team.size < 2 && proxies)
    return Condition{"False", "SingleProxy", "spec.proxy.replicas is below 2"};
  if (team.size < 2) return Condition{"False", "SingleMember", team.name + " has one member only"};
  if (working <= team.needed) {
    return Condition{
        "False", proxies ? "ProxiesUnavailable" : "MembersUnavailable",
        fmt::format("only {} of {} {} of {} work{}", working, team.size, team.members, team.name,
                    team.missing.empty() ? "" : "; " + team.missing + " does not")};
  }
  const auto weak = WeakPlace(team, team.nodes);
  if (!weak) return std::nullopt;
  return Condition{
      "False", "TooFewNodes",
      fmt::format("{} of {} {} of {} run on node {}: without it {} stops. Add nodes, "
                  "then move one of these pods at a time",
                  weak->second, working, team.members, team.name, weak->first, team.name)};
}

std::string ZoneOf(const kube::Object& node) {
  return node == nullptr ? "" : kube::LabelOf(*node, resources::kZoneLabel);
}

// A majority needs three zones to survive the loss of one. With fewer, zones do not count.
bool HasThreeZones(const tasks::Scope& scope) {
  std::set<std::string> zones;
  for (const kube::Object& node : scope.store.All(kube::kNode)) {
    if (std::string zone = ZoneOf(node); !zone.empty()) zones.insert(std::move(zone));
    if (zones.size() == 3) return true;
  }
  return false;
}

std::optional<Condition> CheckZones(const tasks::Scope& scope, const Team& team) {
  std::vector<std::string> zones;
  for (const std::string& node : team.nodes)
    zones.push_back(ZoneOf(scope.store.Get(kube::kNode, "", node)));
  const auto weak = WeakPlace(team, zones);
  if (!weak) return std::nullopt;
  return Condition{
      "False", "TooFewZones",
      fmt::format("{} of {} {} of {} run in zone {}: without it {} stops", weak->second,
                  zones.size(), team.members, team.name, weak->first, team.name)};
}

}  // namespace

Condition FaultTolerant(const tasks::Scope& scope) {
  if (scope.cluster.hibernate) return {"Unknown", "Hibernated", "spec.hibernate is true"};
  if (scope.roster.founding) return {"Unknown", "WaitingForPods", "the cluster is being created"};
  const std::vector<Team> teams = TeamsOf(scope);
  for (const Team& team : teams) {
    if (auto weakness = CheckNodes(team)) return *weakness;
  }
  if (!HasThreeZones(scope)) return {"True", "Spread", "clients are served without any one node"};
  for (const Team& team : teams) {
    if (auto weakness = CheckZones(scope, team)) return *weakness;
  }
  return {"True", "Spread", "clients are served without any one node or zone"};
}

}  // namespace kdb::controller
