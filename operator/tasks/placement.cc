#include "operator/tasks/placement.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/storage/claim_templates.h"

namespace kdb::tasks {
namespace {

enum class SpreadFit { kYes, kUnknown, kNo };

// A member counts even while it has no volume, because its successor may have a place already.
bool IsTiedToPlace(const Scope& scope, const Server& server) {
  if (scope.catalog ? scope.IsMember(server) : !scope.cluster.cluster_id.empty()) return true;
  // After an error, keeping the present spread is the safe choice.
  const absl::StatusOr<kube::Object> claim = LiveClaimOf(scope, server);
  return !claim.ok() || (*claim != nullptr && IsBound(**claim));
}

SpreadFit FitOf(const Scope& scope, uint64_t gid, const resources::Spread& spread) {
  SpreadFit fit = SpreadFit::kYes;
  if (spread.most == 0) return fit;
  const Domain domain = spread.placement == api::Placement::kZones ? Domain::kZone : Domain::kNode;
  std::map<std::string, int> counts;
  for (const Server* server : scope.Group(gid)) {
    const kube::Object pod = scope.PodOf(*server);
    const std::string node = pod == nullptr ? "" : kube::TextAt(*pod, "/spec/nodeName");
    if (scope.store.Get(kube::kNode, "", node) == nullptr || kube::IsDeleting(*pod)) {
      if (IsTiedToPlace(scope, *server)) fit = SpreadFit::kUnknown;
      continue;
    }
    const std::string place = PlaceOf(scope, node, domain);
    if (place.empty() || ++counts[place] > spread.most) return SpreadFit::kNo;
  }
  return fit;
}

}  // namespace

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
  if (scope.stands_by) return teams;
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

bool ZonesCount(const Scope& scope) {
  if (scope.cluster.placement == api::Placement::kZones) return true;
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

resources::Spread WantedSpread(const Scope& scope, uint64_t gid) {
  const int members =
      std::max(scope.cluster.ServersOf(gid).replicas, static_cast<int>(scope.Group(gid).size()));
  return resources::SpreadFor(scope.cluster.placement, members);
}

resources::Spread ChooseSpread(const Scope& scope, uint64_t gid, const resources::Spread& present) {
  const resources::Spread wanted = WantedSpread(scope, gid);
  if (FitOf(scope, gid, wanted) == SpreadFit::kYes) return wanted;
  if (present.most == 0) return {};
  const resources::Spread looser{std::min(present.placement, wanted.placement),
                                 std::max(present.most, wanted.most)};
  return FitOf(scope, gid, looser) == SpreadFit::kNo ? resources::Spread() : looser;
}

}  // namespace kdb::tasks
