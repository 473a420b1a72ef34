// Moves pods off a node or zone that the cluster could not do without, one at a time. The scheduler
// only prefers other nodes, so a pod may come back to the same place. Each therefore gets one
// attempt for each set of nodes, and a ConfigMap records it.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "operator/resources/names.h"
#include "operator/resources/quantity.h"
#include "operator/tasks/claim_templates.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/placement.h"
#include "operator/tasks/replacing/member_moves.h"
#include "operator/tasks/scheduling.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

constexpr char kArchitectureLabel[] = "kubernetes.io/arch";

struct Crowd {
  std::vector<kube::Object> pods;        // at the weak place
  std::vector<kube::Object> free_nodes;  // at places that can take another pod of the team
  std::string checksum;                  // of all nodes that the team could have
};

// The members of a shard group have one architecture.
std::vector<kube::Object> PossibleNodes(const Scope& scope, const Team& team) {
  const kube::Object owner = team.gid ? scope.SetOf(*team.gid)
                                      : scope.store.Get(kube::kDeployment, scope.cluster.ns,
                                                        resources::ProxyName(scope.cluster));
  const kube::Object present =
      scope.store.Get(kube::kNode, "", kube::TextAt(*team.pods[0], "/spec/nodeName"));
  if (owner == nullptr || present == nullptr) return {};
  std::vector<kube::Object> nodes = scope.store.All(kube::kNode);
  std::erase_if(nodes, [&](const kube::Object& node) {
    const bool foreign =
        kube::LabelOf(*node, kArchitectureLabel) != kube::LabelOf(*present, kArchitectureLabel);
    return (foreign && team.gid.value_or(0) != 0) ||
           !CouldRun(*node, kube::PartAt(*owner, "/spec/template/spec"));
  });
  return nodes;
}

// Returns nothing if the team is spread well enough, or there are too few places to mend it.
std::optional<Crowd> FindCrowd(const Scope& scope, const Team& team, Domain domain) {
  const int most = team.size - team.needed;  // at one place
  if (most < 1 || static_cast<int>(team.pods.size()) != team.size) return std::nullopt;
  const std::optional<WeakPlace> weak = FindWeakPlace(scope, team, domain);
  if (!weak) return std::nullopt;
  Crowd crowd;
  std::map<std::string, int> counts;
  for (const kube::Object& pod : team.pods) {
    const std::string place = PlaceOf(scope, kube::TextAt(*pod, "/spec/nodeName"), domain);
    ++counts[place];
    if (place == weak->name) crowd.pods.push_back(pod);
  }
  std::string names;
  for (const kube::Object& node : PossibleNodes(scope, team)) {
    const std::string place = PlaceOf(scope, kube::NameOf(*node), domain);
    names += kube::NameOf(*node) + " ";
    if (!place.empty() && counts[place] < most) crowd.free_nodes.push_back(node);
  }
  if (crowd.free_nodes.empty() || static_cast<int>(counts.size()) * most < team.size) {
    return std::nullopt;
  }
  crowd.checksum = fmt::format("{:08x}", Crc32c(names));
  return crowd;
}

absl::StatusOr<bool> VolumeCanFollow(const Scope& scope, const kube::Json& claim,
                                     const Crowd& crowd) {
  const std::string name = kube::TextAt(claim, "/spec/volumeName");
  KDB_ASSIGN_OR_RETURN(const kube::Json volume, scope.api.Get(kube::kVolume, "", name));
  const kube::Json& terms = kube::PartAt(volume, "/spec/nodeAffinity/required/nodeSelectorTerms");
  return std::ranges::any_of(crowd.free_nodes,
                             [&](const kube::Object& node) { return MatchesTerms(*node, terms); });
}

// Somebody else has grown the volume, and the data needs that.
bool HasOutgrownSpec(const Scope& scope, const Server& server, const kube::Json& claim) {
  const uint64_t size =
      resources::ParseQuantity(scope.cluster.ServersOf(server.gid).storage_size).value_or(0);
  return RequestOf(claim) > size && 2 * server.status->bytes() > size;
}

// Without a provisioner, the member could be left without any volume.
absl::StatusOr<bool> CanGetVolume(const Scope& scope, const Server& server,
                                  const kube::Json& claim) {
  if (HasOutgrownSpec(scope, server, claim)) return false;
  // The new claim gets the spec's class. If that is the default, the old claim has shown it.
  std::string name = scope.cluster.ServersOf(server.gid).storage_class;
  if (name.empty()) name = kube::TextAt(claim, "/spec/storageClassName");
  if (name.empty()) return false;
  const absl::StatusOr<kube::Json> found = scope.api.Get(kube::kStorageClass, "", name);
  if (absl::IsNotFound(found.status())) return false;
  KDB_RETURN_IF_ERROR(found.status());
  return kube::TextAt(*found, "/provisioner") != "kubernetes.io/no-provisioner";
}

Outcome MovePod(Scope& scope, const kube::Json& pod, const Crowd& crowd) {
  const std::string name = kube::NameOf(pod);
  const auto server = std::ranges::find(scope.servers, name, &Server::pod);
  if (server != scope.servers.end()) {
    const kube::Object claim = scope.ClaimOf(*server);
    if (claim == nullptr) return Done();  // the store changes during a pass
    const absl::StatusOr<bool> follows = VolumeCanFollow(scope, *claim, crowd);
    if (!follows.ok()) return ApiError(follows.status());
    if (!*follows) {
      const absl::StatusOr<bool> gets = CanGetVolume(scope, *server, *claim);
      if (!gets.ok()) return ApiError(gets.status());
      return *gets ? GiveUpVolume(scope, *server, "so that it can run on another node") : Done();
    }
    if (Outcome outcome = HandOver(scope, *server); !outcome.done()) return outcome;
  }
  const absl::Status status = TakePod(scope, pod);
  if (!status.ok() && !absl::IsResourceExhausted(status)) return Retry("MovingMembers", status);
  return Wait("MovingMembers", name + " is moving to another node", OnPod(name));
}

// An attempt is the nodes' checksum and the pod's uid. It is under way until that pod is gone.
// Proxies get new names, so they have numbered attempts.
Outcome SpreadCrowd(Scope& scope, const Team& team, const Crowd& crowd) {
  const api::Cluster& cluster = scope.cluster;
  const auto record = scope.api.Get(kube::kConfigMap, cluster.ns, resources::MovesName(cluster));
  if (!record.ok() && !absl::IsNotFound(record.status())) return ApiError(record.status());
  kube::Json attempts = record.ok() ? kube::PartAt(*record, "/data") : kube::Json();
  const auto attempt_of = [&](const kube::Object& pod) {
    return crowd.checksum + " " + kube::UidOf(*pod);
  };
  for (const kube::Object& pod : team.pods) {
    if (std::find(attempts.begin(), attempts.end(), attempt_of(pod)) == attempts.end()) continue;
    // A pod that must stay does not hold up the others.
    if (Outcome outcome = MovePod(scope, *pod, crowd); !outcome.done()) return outcome;
  }
  for (size_t i = crowd.pods.size(); i-- > 0;) {
    const kube::Object& pod = crowd.pods[i];
    kube::Json& attempt = attempts[team.gid ? kube::NameOf(*pod) : fmt::format("proxy-{}", i)];
    if (kube::TextAt(attempt, "").starts_with(crowd.checksum)) continue;
    attempt = attempt_of(pod);
    const Outcome recorded =
        ApplyAll(scope, {resources::Owned(kube::kConfigMap, cluster, resources::MovesName(cluster),
                                          resources::Labels(cluster, ""), {{"data", attempts}})});
    return recorded.done() ? MovePod(scope, *pod, crowd) : recorded;
  }
  return Done();
}

}  // namespace

Outcome SpreadPods(Scope& scope) {
  if (!scope.cluster.move_members) return Done();
  for (const Domain domain : {Domain::kNode, Domain::kZone}) {
    if (domain == Domain::kZone && !HasThreeZones(scope)) break;
    for (const Team& team : TeamsOf(scope)) {
      const std::optional<Crowd> crowd = FindCrowd(scope, team, domain);
      if (!crowd) continue;
      const auto is_whole = [&](uint64_t gid) { return AwaitWholeGroup(scope, gid).done(); };
      // Other tasks report what is amiss.
      if (!AwaitCalm(scope).done() || !std::ranges::all_of(scope.VitalGroups(), is_whole)) {
        return Done();
      }
      Outcome outcome = SpreadCrowd(scope, team, *crowd);
      scope.members_move = !outcome.done();
      if (scope.members_move) return outcome;
    }
  }
  return Done();
}

}  // namespace kdb::tasks
