// The condition FaultTolerant: clients are still served without any one node, or any one zone.
#include <fmt/format.h>

#include <optional>
#include <string>
#include <vector>

#include "operator/controller/conditions.h"
#include "operator/resources/names.h"
#include "operator/tasks/placement.h"

namespace kdb::controller {
namespace {

using tasks::Team;

std::string NameOfTeam(const Team& team) {
  if (!team.gid) return "the cluster";
  return *team.gid == 0 ? "meta" : fmt::format("shard group {}", *team.gid);
}

const char* MembersOf(const Team& team) { return team.gid ? "members" : "proxies"; }

std::string AdviceOnCrowd(const tasks::Scope& scope, tasks::Domain domain) {
  const char* places = domain == tasks::Domain::kNode ? "on three nodes" : "in three zones";
  if (!scope.cluster.move_members) {
    return fmt::format("Provide room {}, and set spec.moveMembers to have these pods moved",
                       places);
  }
  return fmt::format(
      "Provide room {}. The operator tries to move each of these pods once an hour, or when you "
      "delete the ConfigMap {}{}{}",
      places, resources::MovesName(scope.cluster),
      scope.spreading_trouble.empty() ? "" : ". The last attempt found no place: ",
      scope.spreading_trouble);
}

std::optional<Condition> CheckZoneLabels(const tasks::Scope& scope, const Team& team) {
  if (scope.cluster.placement != api::Placement::kZones || !team.gid) return std::nullopt;
  for (const kube::Object& pod : team.pods) {
    const std::string node = kube::TextAt(*pod, "/spec/nodeName");
    if (!tasks::PlaceOf(scope, node, tasks::Domain::kZone).empty()) continue;
    return Condition{"False", "TooFewZones",
                     fmt::format("{} runs on node {}, which lacks the label {}: label the nodes, "
                                 "or set spec.placement to Nodes",
                                 kube::NameOf(*pod), node, resources::kZoneLabel)};
  }
  return std::nullopt;
}

std::optional<Condition> CheckPlaces(const tasks::Scope& scope, const Team& team,
                                     tasks::Domain domain) {
  const auto weak = tasks::FindWeakPlace(scope, team, domain);
  if (!weak) return std::nullopt;
  const char* place = domain == tasks::Domain::kNode ? "node" : "zone";
  const std::string message =
      fmt::format("{0} of {1} {2} of {3} run {4} {5} {6}: without it {3} stops. {7}", weak->pods,
                  team.pods.size(), MembersOf(team), NameOfTeam(team),
                  domain == tasks::Domain::kNode ? "on" : "in", place, weak->name,
                  AdviceOnCrowd(scope, domain));
  if (domain == tasks::Domain::kNode) return Condition{"False", "TooFewNodes", message};
  return Condition{"False", "TooFewZones", message};
}

std::optional<Condition> CheckNodes(const tasks::Scope& scope, const Team& team) {
  const auto working = static_cast<int>(team.pods.size());
  if (team.size < 2 && !team.gid) {
    return Condition{"False", "SingleProxy", "spec.proxy.replicas is below 2"};
  }
  if (team.size < 2) {
    return Condition{"False", "SingleMember", NameOfTeam(team) + " has only one member"};
  }
  if (working > team.needed) return CheckPlaces(scope, team, tasks::Domain::kNode);
  return Condition{
      "False", team.gid ? "MembersUnavailable" : "ProxiesUnavailable",
      fmt::format("only {} of {} {} of {} work{}", working, team.size, MembersOf(team),
                  NameOfTeam(team), team.missing.empty() ? "" : "; " + team.missing + " does not")};
}

}  // namespace

Condition FaultTolerant(const tasks::Scope& scope) {
  if (scope.cluster.hibernate) return {"Unknown", "Hibernated", "spec.hibernate is true"};
  if (scope.roster.founding) return {"Unknown", "WaitingForPods", "the cluster is being created"};
  const std::vector<Team> teams = tasks::TeamsOf(scope);
  for (const Team& team : teams) {
    if (auto weakness = CheckNodes(scope, team)) return *weakness;
  }
  if (!tasks::ZonesCount(scope)) {
    return {"True", "Spread", "the cluster can lose any one node and still serve clients"};
  }
  for (const Team& team : teams) {
    if (auto weakness = CheckZoneLabels(scope, team)) return *weakness;
    if (auto weakness = CheckPlaces(scope, team, tasks::Domain::kZone)) return *weakness;
  }
  return {"True", "Spread", "the cluster can lose any one node or zone and still serve clients"};
}

}  // namespace kdb::controller
