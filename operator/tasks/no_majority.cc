#include "operator/tasks/no_majority.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "operator/resources/names.h"
#include "operator/tasks/diagnosis.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

constexpr size_t kMostDescribedGroups = 5;

constexpr char kBringThemBack[] = "Bring the unavailable members back, and do not delete any PVC";

std::string DescribeCopy(const LostGroup& group) {
  if (group.copy.empty()) return "No member reports a copy of its data";
  if (group.whole_until.empty()) return "Its best copy is " + group.copy + ", of an unknown time";
  return fmt::format("Its best copy is {}: writes that were acknowledged after {} may be lost",
                     group.copy, group.whole_until);
}

std::string DescribeSilent(const LostGroup& group) {
  if (group.silent.empty()) return "";
  const bool known = group.best_seen_until > group.whole_until;
  return fmt::format(". A newer copy may be on {}{}", fmt::join(group.silent, " or "),
                     known ? ": one had all writes until " + group.best_seen_until : "");
}

// Returns why a pod with a new claim does not run.
std::optional<Problem> ProblemOfNewMeta(const Scope& scope) {
  for (const Server* server : scope.Group(0)) {
    const kube::Object pod = scope.PodOf(*server);
    const kube::Object claim = scope.ClaimOf(*server);
    if (pod == nullptr || claim == nullptr || !kube::TextAt(*claim, "/spec/volumeName").empty()) {
      continue;
    }
    if (auto problem = ProblemOf(*pod)) return problem;
  }
  return std::nullopt;
}

// The claims have been deleted already, or their pods have a fault that new ones would have, too.
bool NoMetaPodHasStarted(const Scope& scope) {
  return std::ranges::all_of(scope.Group(0), [&](const Server* server) {
    const kube::Object pod = scope.PodOf(*server);
    return pod != nullptr && !kube::IsDeleting(*pod) && !scope.LosesVolume(*server) &&
           !AbsenceOfNode(scope, *pod) && kube::TextAt(*pod, "/status/phase") == "Pending" &&
           !kube::TextAt(*pod, "/spec/nodeName").empty();
  });
}

// Meta is formed again from the catalog that the kv servers keep, so its last volume is not needed.
std::string MetaWayOut(const Scope& scope, const LostGroup& meta) {
  if (const auto problem = ProblemOfNewMeta(scope)) {
    return "Recovering meta needs all of its pods, but " + problem->message;
  }
  if (meta.for_good && NoMetaPodHasStarted(scope)) {
    return "Recovering meta needs all of its pods, but " +
           Diagnose(scope, {kube::kStatefulSet, resources::ServersName(scope.cluster, 0)});
  }
  const api::Cluster& cluster = scope.cluster;
  const std::string start =
      meta.for_good ? "Waiting does not help:"
                    : fmt::format("{}. If the members are permanently lost,", kBringThemBack);
  if (const std::string obstacle = WhyMetaCannotRecover(scope); !obstacle.empty()) {
    return meta.for_good ? obstacle : fmt::format("{}. {}", kBringThemBack, obstacle);
  }
  return fmt::format(
      "{0} run `kubectl -n {1} delete pvc -l {2} --wait=false && kubectl -n {1} delete pod -l {2} "
      "--force`. The condition Ready (reason MetaLost) then shows the command that recovers meta "
      "from the shard groups",
      start, cluster.ns,
      fmt::format("{}={},{}=meta", resources::kInstanceLabel, cluster.name,
                  resources::kComponentLabel));
}

}  // namespace

std::string WarnOfDeletedClaims(const Scope& scope) {
  std::vector<std::string> pods, unchecked;
  absl::Status error;
  for (const Server& server : scope.servers) {
    const kube::Object pod = scope.PodOf(server);
    if (server.gid == 0 || server.status || pod == nullptr) continue;
    absl::StatusOr<bool> deleted = scope.LosesVolume(server);
    // The store may lag or lack the claim. On a lost node, that is worth a request.
    if (!*deleted && AbsenceOfNode(scope, *pod)) deleted = ClaimIsBeingDeleted(scope, server);
    if (!deleted.ok()) {
      error.Update(deleted.status());
      unchecked.push_back(server.pod);
    } else if (*deleted) {
      pods.push_back(server.pod);
    }
  }
  std::string warning;
  if (!pods.empty()) {
    warning = fmt::format(
        "Deleting the pod {} also deletes its volume, because its PVC is being deleted: first set "
        "the volume's reclaim policy to Retain (docs/operations-reference.md#lost-nodes). ",
        fmt::join(pods, " or "));
  }
  if (error.ok()) return warning;
  return fmt::format(
      "{}Cannot read the PVC of {} ({}). Check the PVC before you delete the pod: a Terminating "
      "PVC loses its volume with the pod. ",
      warning, fmt::join(unchecked, " or "), std::string(error.message()));
}

std::string WhyMetaCannotRecover(const Scope& scope) {
  std::vector<std::string> silent;
  for (const Server& server : scope.servers) {
    if (server.gid == 0) continue;
    if (server.status && server.status->cluster_id() == scope.cluster_id) return "";
    if (!server.status && silent.size() < kMostDescribedGroups) silent.push_back(server.pod);
  }
  if (silent.empty()) return "The shard groups have no data either: restore a backup";
  return fmt::format(
      "Meta cannot be recovered while no kv server answers. Bring {} back. If their data is gone "
      "too, restore a backup",
      fmt::join(silent, " or "));
}

std::string ShardsWayOut(const Scope& scope) {
  if (scope.stands_by) return "A standby has no quorum-loss recovery";
  if (scope.outage.is_provisional) {
    return WarnOfDeletedClaims(scope) + "Wait a moment: a member is about to report its copy";
  }
  const bool for_good = std::ranges::all_of(scope.outage.groups, [](const auto& lost) {
    return lost.second.for_good && lost.second.silent.empty();
  });
  return fmt::format("{}{} accept the data loss, and recover the slots into new groups: `{}`",
                     WarnOfDeletedClaims(scope),
                     for_good
                         ? "Waiting does not help. Keep the PVCs,"
                         : fmt::format("{}. If the members are permanently lost,", kBringThemBack),
                     AcceptCommand(scope));
}

std::string DescribeLostShards(const Scope& scope) {
  const Gids gids = scope.outage.Shards();
  std::vector<std::string> parts;
  for (const uint64_t gid : gids) {
    if (parts.size() == kMostDescribedGroups) {
      parts.push_back(fmt::format("status.outage has all {} groups", gids.size()));
      break;
    }
    const LostGroup& group = scope.outage.groups.at(gid);
    parts.push_back(fmt::format("group {} has no majority: {}. {}{}", gid, group.causes,
                                DescribeCopy(group), DescribeSilent(group)));
  }
  if (scope.cluster.backup) {
    parts.emplace_back("The backup store may have a newer copy, which the recovery would use");
  }
  return fmt::format("{}", fmt::join(parts, ". "));
}

std::string AcceptCommand(const Scope& scope) {
  const Gids gids = scope.outage.Shards();
  return RescuePatch(
      scope.cluster,
      {{"groups", gids}, {"acceptDataLoss", RescueToken(scope.cluster_id, scope.outage, gids)}});
}

// A rescue needs meta, so meta comes first.
Outcome ReportOutage(Scope& scope) {
  const Outage& outage = scope.outage;
  if (!outage.known) return Done();
  const Gids shards = outage.Shards();
  if (const auto meta = outage.groups.find(0); meta != outage.groups.end()) {
    return Fail(
        "NoMajority",
        fmt::format("the meta group has no majority{}: {}. {}{}",
                    shards.empty() ? "" : ", like shard " + GroupsText(shards), meta->second.causes,
                    WarnOfDeletedClaims(scope), MetaWayOut(scope, meta->second)));
  }
  if (shards == outage.accepted) return Done();
  return Fail("NoMajority", fmt::format("{}. {}", DescribeLostShards(scope), ShardsWayOut(scope)));
}

}  // namespace kdb::tasks
