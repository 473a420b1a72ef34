#include "operator/tasks/majority.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "operator/resources/names.h"
#include "operator/tasks/nodes.h"
#include "pkg/base/status.h"
#include "pkg/shard/group_name.h"

namespace kdb::tasks {
namespace {

// Counts the voters of a group.
struct Census {
  int voters = 0;
  int gone = 0;  // their data is lost
  int away = 0;  // their data may come back
  std::vector<std::string> causes = {};
};

// Returns why the member's data is lost, or an empty string.
std::string WhyGone(const Scope& scope, const catalog::Group& group, const catalog::Member& member,
                    const Server& server) {
  const std::string claim = resources::ClaimName(server.pod);
  if (HasEmptyVolume(scope, group, member)) return fmt::format("the volume {} is empty", claim);
  auto takes_over = [&member](const catalog::Member& other) {
    return other.role() == catalog::Member::LEARNER && other.address() == member.address();
  };
  if (std::ranges::any_of(group.members(), takes_over)) {
    return fmt::format("the volume {} is new, and its member does not vote yet", claim);
  }
  if (server.IsQuarantined()) return server.pod + " is quarantined";
  // A running pod keeps the volume of a deleted claim.
  const kube::Object pod = scope.PodOf(server);
  const kube::Object object = scope.ClaimOf(server);
  const bool deleted =
      object != nullptr && kube::IsDeleting(*object) && (pod == nullptr || kube::IsDeleting(*pod));
  return deleted ? fmt::format("the claim {} was deleted", claim) : "";
}

absl::StatusOr<std::optional<Absence>> WhyAway(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  const kube::Object claim = scope.ClaimOf(server);
  if (server.status || pod == nullptr) return std::nullopt;
  std::optional<Absence> absence = AbsenceOfNode(scope, *pod);
  if (absence || claim == nullptr) return absence;
  return AbsenceOfVolume(scope, *pod, *claim);
}

absl::StatusOr<Census> CountVoters(const Scope& scope, const catalog::Group& group) {
  Census census;
  for (const catalog::Member& member : group.members()) {
    if (member.role() == catalog::Member::LEARNER) continue;
    ++census.voters;
    const Server* server = scope.At(member.address());
    if (server == nullptr) continue;
    if (const std::string why = WhyGone(scope, group, member, *server); !why.empty()) {
      ++census.gone;
      census.causes.push_back(why);
      continue;
    }
    KDB_ASSIGN_OR_RETURN(const std::optional<Absence> absence, WhyAway(scope, *server));
    if (!absence) continue;
    ++census.away;
    census.causes.push_back(fmt::format("{} is away because {}", server->pod, absence->what));
  }
  return census;
}

std::string WayOut(const Scope& scope, uint64_t gid, const Census& census) {
  if (2 * census.gone < census.voters) {
    return "Bring the members that are away back, and delete no claim. If they are lost for good, "
           "see \"A lost majority\" in the manual";
  }
  if (gid == 0) {
    return fmt::format(
        "Waiting does not help. Delete all claims and pods of {}: the reason MetaLost then has the "
        "command that recovers meta from the shard groups",
        resources::ServersName(scope.cluster, 0));
  }
  return "Waiting does not help. Keep the other claims, and restore a backup into a new "
         "KDBCluster. Its spec.restore.allowStale keeps what other groups have written since";
}

// A deleted claim is gone long before its successor answers as empty. The last status covers that
// time, so that Stalled does not turn False meanwhile.
Outcome RepeatLostMajority(const Scope& scope, uint64_t gid, const std::string& headline) {
  const auto answers = [](const Server* server) { return server->status.has_value(); };
  if (std::ranges::all_of(scope.Group(gid), answers)) return Done();
  for (const kube::Json& condition : kube::PartAt(scope.cluster.status, "/conditions")) {
    const std::string message = kube::TextAt(condition, "/message");
    // Members that were only away may be back, with another trouble.
    const bool lost =
        message.starts_with(headline) && message.find("Waiting does not help") != message.npos;
    if (kube::TextAt(condition, "/type") == "Ready" && lost) {
      return Fail("NoMajority", message);
    }
  }
  return Done();
}

}  // namespace

bool HasEmptyVolume(const Scope& scope, const catalog::Group& group,
                    const catalog::Member& member) {
  const Server* server = scope.At(member.address());
  if (server == nullptr || !server->status || server->status->role() != "passive" ||
      !server->status->cluster_id().empty()) {
    return false;
  }
  return std::ranges::none_of(group.members(), [&](const catalog::Member& other) {
    return other.uuid() == server->status->uuid();
  });
}

Outcome CheckMajority(const Scope& scope, const catalog::Group& group) {
  if (std::ranges::any_of(scope.Group(group.gid()), &Server::Leads)) return Done();
  const absl::StatusOr<Census> census = CountVoters(scope, group);
  if (!census.ok()) return ApiError(census.status());
  const std::string headline = shard::GroupName(group.gid()) + " has no majority";
  if (census->causes.empty() || 2 * (census->gone + census->away) < census->voters) {
    return RepeatLostMajority(scope, group.gid(), headline);
  }
  return Fail("NoMajority", fmt::format("{}: {}. {}", headline, fmt::join(census->causes, "; "),
                                        WayOut(scope, group.gid(), *census)));
}

}  // namespace kdb::tasks
