#include "operator/tasks/placement.h"

#include <map>
#include <set>
#include <utility>

#include "operator/resources/names.h"
#include "operator/tasks/pods.h"

namespace kdb::tasks {

std::vector<Team> TeamsOf(const Scope& scope) {
  const Gids vital = scope.VitalGroups();
  std::map<uint64_t, Team> groups;
  for (const Server& server : scope.servers) {
    if (!vital.contains(server.gid)) continue;
    if (scope.FindGroup(server.gid) != nullptr && !scope.IsMember(server)) continue;
    Team& group = groups[server.gid];
    group.gid = server.gid;
    group.needed = ++group.size / 2 + 1;
    // The store changes during a pass.
    if (kube::Object pod = scope.PodOf(server); pod != nullptr && scope.Votes(server)) {
      group.pods.push_back(std::move(pod));
    } else {
      group.missing = server.pod;
    }
  }
  std::vector<Team> teams;
  for (auto& [gid, group] : groups) teams.push_back(std::move(group));
  Team proxies{std::nullopt, scope.cluster.proxy.replicas, 1, scope.ProxyPods()};
  std::erase_if(proxies.pods, [](const kube::Object& pod) { return !IsReady(*pod); });
  teams.push_back(std::move(proxies));
  return teams;
}

std::string PlaceOf(const Scope& scope, const std::string& node, Domain domain) {
  if (domain == Domain::kNode) return node;
  const kube::Object object = scope.store.Get(kube::kNode, "", node);
  return object == nullptr ? "" : kube::LabelOf(*object, resources::kZoneLabel);
}

bool HasThreeZones(const Scope& scope) {
  std::set<std::string> zones;
  for (const kube::Object& node : scope.store.All(kube::kNode)) {
    std::string zone = kube::LabelOf(*node, resources::kZoneLabel);
    if (!zone.empty()) zones.insert(std::move(zone));
    if (zones.size() == 3) return true;
  }
  return false;
}

std::optional<WeakPlace> FindWeakPlace(const Scope& scope, const Team& team, Domain domain) {
  std::map<std::string, int> counts;
  for (const kube::Object& pod : team.pods) {
    ++counts[PlaceOf(scope, kube::TextAt(*pod, "/spec/nodeName"), domain)];
  }
  for (const auto& [place, count] : counts) {
    if (!place.empty() && static_cast<int>(team.pods.size()) - count < team.needed) {
      return WeakPlace{place, count};
    }
  }
  return std::nullopt;
}

}  // namespace kdb::tasks
