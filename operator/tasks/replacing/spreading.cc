// Moves pods off a node or zone that the cluster could not do without, one at a time. Each pod gets
// one attempt an hour, which a ConfigMap records.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "operator/resources/names.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/placement.h"
#include "operator/tasks/replacing/placeholders.h"
#include "operator/tasks/replacing/replacement.h"
#include "operator/tasks/scheduling.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

constexpr int64_t kBetweenAttemptsMillis = 3'600'000;
// An autoscaler has this long to add a node.
constexpr std::chrono::minutes kSearchTime{10};

struct Crowd {
  Domain domain = Domain::kNode;
  resources::Spread spread;
  std::vector<kube::Object> pods;        // at the weak place
  std::vector<kube::Object> free_nodes;  // at places that can take another pod of the team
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
    const bool foreign = kube::LabelOf(*node, api::kArchitectureLabel) !=
                         kube::LabelOf(*present, api::kArchitectureLabel);
    return (foreign && team.gid.value_or(0) != 0) ||
           !CouldRun(*node, kube::PartAt(*owner, "/spec/template/spec"));
  });
  return nodes;
}

// Returns nothing if the team is spread well enough, or there are too few places to fix that.
std::optional<Crowd> FindCrowd(const Scope& scope, const Team& team, Domain domain) {
  const int most = team.size - team.needed;  // at one place
  if (most < 1 || static_cast<int>(team.pods.size()) != team.size) return std::nullopt;
  const std::optional<WeakPlace> weak = FindWeakPlace(scope, team, domain);
  if (!weak) return std::nullopt;
  Crowd crowd;
  crowd.domain = domain;
  crowd.spread = resources::SpreadFor(
      domain == Domain::kZone ? api::Placement::kZones : api::Placement::kNodes, team.size);
  std::map<std::string, int> counts;
  for (const kube::Object& pod : team.pods) {
    const std::string place = PlaceOf(scope, kube::TextAt(*pod, "/spec/nodeName"), domain);
    ++counts[place];
    if (place == weak->name) crowd.pods.push_back(pod);
  }
  for (const kube::Object& node : PossibleNodes(scope, team)) {
    const std::string place = PlaceOf(scope, kube::NameOf(*node), domain);
    if (!place.empty() && counts[place] < most) crowd.free_nodes.push_back(node);
  }
  // With a required placement, the waiting placeholder makes an autoscaler add a node.
  const bool is_required = team.gid && scope.cluster.placement >= crowd.spread.placement;
  const bool has_places =
      !crowd.free_nodes.empty() && static_cast<int>(counts.size()) * most >= team.size;
  return is_required || has_places ? std::optional(std::move(crowd)) : std::nullopt;
}

// Without a provisioner, the member could be left without any volume.
absl::StatusOr<bool> CanGetVolume(const Scope& scope, const Server& server,
                                  const kube::Json& claim) {
  // The new claim gets the spec's class. If that is the default, the old claim has shown it.
  std::string name = scope.cluster.ServersOf(server.gid).storage_class;
  if (name.empty()) name = kube::TextAt(claim, "/spec/storageClassName");
  if (name.empty()) return false;
  const absl::StatusOr<kube::Json> found = scope.api.Get(kube::kStorageClass, "", name);
  if (absl::IsNotFound(found.status())) return false;
  KDB_RETURN_IF_ERROR(found.status());
  return kube::TextAt(*found, "/provisioner") != "kubernetes.io/no-provisioner";
}

// Is done if the member must stay.
Outcome MoveMember(Scope& scope, const Server& server, const Crowd& crowd) {
  const Replacement move{&server, Replacement::Cause::kCrowd, "it moves to another node",
                         crowd.spread};
  const kube::Object claim = scope.ClaimOf(server);
  if (claim == nullptr) return Done();  // the store changes during a pass
  const auto volume = scope.api.Get(kube::kVolume, "", kube::TextAt(*claim, "/spec/volumeName"));
  if (!volume.ok()) return ApiError(volume.status());
  const kube::Json& terms = kube::PartAt(*volume, "/spec/nodeAffinity/required/nodeSelectorTerms");
  const auto reaches = [&](const kube::Object& node) { return MatchesTerms(*node, terms); };
  if (terms.empty() || std::ranges::any_of(crowd.free_nodes, reaches)) {
    return ReplacePod(scope, move, terms);
  }
  const absl::StatusOr<bool> gets = CanGetVolume(scope, server, *claim);
  if (!gets.ok()) return ApiError(gets.status());
  const Outcome fits = CheckNewVolume(scope, move);
  if (*gets && fits.kind != Outcome::Kind::kFail) return ReplaceVolume(scope, move);
  scope.spreading_trouble =
      *gets ? fits.message : "no provisioner makes a new volume for " + server.pod;
  return Done();
}

// Has the last attempt of each pod: its time, and why it failed.
class MoveAttempts {
 public:
  MoveAttempts(Scope& scope, kube::Json data) : scope_(scope), data_(std::move(data)) {}

  // Also tells the scope why the attempt failed.
  bool IsRecent(const std::string& key) {
    const kube::Json attempt = kube::Json::parse(kube::TextAt(data_, ("/" + key).c_str()), nullptr,
                                                 /*allow_exceptions=*/false);
    if (scope_.wall_millis - kube::At<int64_t>(attempt, "/millis", 0) >= kBetweenAttemptsMillis) {
      return false;
    }
    if (scope_.spreading_trouble.empty())
      scope_.spreading_trouble = kube::TextAt(attempt, "/trouble");
    return true;
  }

  Outcome Record(const std::string& key, const std::string& trouble = "") {
    const api::Cluster& cluster = scope_.cluster;
    data_[key] = kube::Json{{"millis", scope_.wall_millis}, {"trouble", trouble}}.dump(
        -1, ' ', false, kube::Json::error_handler_t::replace);
    return ApplyAll(scope_,
                    {resources::Owned(kube::kConfigMap, cluster, resources::MovesName(cluster),
                                      resources::Labels(cluster, ""), {{"data", data_}})});
  }

 private:
  Scope& scope_;
  kube::Json data_;
};

std::string AttemptKey(const std::string& name, const Crowd& crowd) {
  return name + (crowd.domain == Domain::kZone ? ".zone" : ".node");
}

// The scheduler only prefers other nodes, so a proxy may come back. It has a new name then, so the
// attempts have numbers.
Outcome SpreadProxies(Scope& scope, const Crowd& crowd, MoveAttempts& attempts) {
  for (size_t i = crowd.pods.size(); i-- > 0;) {
    const std::string key = fmt::format("proxy-{}", i);
    if (attempts.IsRecent(key)) continue;
    const kube::Json& pod = *crowd.pods[i];
    absl::Status status = TryTakePod(scope, pod);
    if (status.ok()) {
      if (Outcome recorded = attempts.Record(key); !recorded.done()) return recorded;
      status = TakePod(scope, pod);
    }
    if (!status.ok() && !absl::IsResourceExhausted(status)) return Retry("MovingMembers", status);
    return Wait("MovingMembers", kube::NameOf(pod) + " is moving to another node",
                OnPod(kube::NameOf(pod)));
  }
  return Done();
}

// The cluster is healthy while a placeholder waits, so only FaultTolerant reports that. If one
// member finds no place, its whole group backs off.
Outcome SpreadMembers(Scope& scope, uint64_t gid, const Crowd& crowd, MoveAttempts& attempts) {
  const std::string job_name = resources::PlaceholderName(scope.cluster, gid);
  const std::string group = AttemptKey(resources::ServersName(scope.cluster, gid), crowd);
  if (scope.placeholders.contains(job_name) || attempts.IsRecent(group)) return Done();
  for (size_t i = crowd.pods.size(); i-- > 0;) {
    const std::string name = kube::NameOf(*crowd.pods[i]);
    if (attempts.IsRecent(AttemptKey(name, crowd))) continue;
    Outcome outcome =
        MoveMember(scope, *std::ranges::find(scope.servers, name, &Server::pod), crowd);
    if (outcome.done()) continue;
    if (scope.memory.replacements.contains(name)) {
      KeepWorse(attempts.Record(AttemptKey(name, crowd)), &outcome);
    }
    if (outcome.reason != kNoPlace) return outcome;
    scope.spreading_trouble = outcome.message;
    const kube::Object job = scope.store.Get(kube::kJob, scope.cluster.ns, job_name);
    const bool gives_up = job != nullptr && AgeOf(scope, *job) >= kSearchTime;
    return gives_up ? attempts.Record(group, outcome.message) : Done();
  }
  return Done();
}

Outcome SpreadCrowd(Scope& scope, const Team& team, const Crowd& crowd) {
  const api::Cluster& cluster = scope.cluster;
  const auto record = scope.api.Get(kube::kConfigMap, cluster.ns, resources::MovesName(cluster));
  if (!record.ok() && !absl::IsNotFound(record.status())) return ApiError(record.status());
  MoveAttempts attempts(scope, record.ok() ? kube::PartAt(*record, "/data") : kube::Json());
  return team.gid ? SpreadMembers(scope, *team.gid, crowd, attempts)
                  : SpreadProxies(scope, crowd, attempts);
}

}  // namespace

// Zones come first, because a move to another zone also leaves the node.
Outcome SpreadPods(Scope& scope) {
  const auto is_whole = [&](uint64_t gid) { return AwaitWholeGroup(scope, gid).done(); };
  // Other tasks report what is amiss.
  if (!scope.cluster.move_members || !scope.moves ||
      scope.activities.Blocker(Activity::kMemberMove) != nullptr ||
      !std::ranges::all_of(scope.VitalGroups(), is_whole)) {
    return Done();
  }
  for (const Domain domain : {Domain::kZone, Domain::kNode}) {
    if (domain == Domain::kZone && !ZonesCount(scope)) continue;
    for (const Team& team : TeamsOf(scope)) {
      const std::optional<Crowd> crowd = FindCrowd(scope, team, domain);
      Outcome outcome = crowd ? SpreadCrowd(scope, team, *crowd) : Done();
      if (outcome.done()) continue;
      scope.activities.Add({Activity::kMoveSeries, "the members to move"});
      return outcome;
    }
  }
  return Done();
}

}  // namespace kdb::tasks
