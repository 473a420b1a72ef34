#include "operator/tasks/majority.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "operator/resources/names.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/storage/claim_templates.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/status.h"
#include "pkg/rescue/report.h"
#include "pkg/rescue/survivors.h"
#include "pkg/shard/group_state.h"

namespace kdb::tasks {
namespace {

struct MajorityMemory {
  // When a running member of a lost group began not to report its copy.
  std::optional<std::chrono::nanoseconds> copy_awaited_since;
};

constexpr int kMostCatalogCalls = 3;
constexpr std::chrono::seconds kCopyPatience{30};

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
  return deleted ? fmt::format("the PVC {} was deleted", claim) : "";
}

absl::StatusOr<std::optional<Absence>> WhyAway(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  const kube::Object claim = scope.ClaimOf(server);
  if (server.status || pod == nullptr) return std::nullopt;
  // The pods of a deleted node stay for about a minute.
  const std::string node = kube::TextAt(*pod, "/spec/nodeName");
  if (!node.empty() && scope.store.HasAny(kube::kNode) &&
      scope.store.Get(kube::kNode, "", node) == nullptr) {
    return Absence{fmt::format("node {} was deleted", node), scope.wall_millis};
  }
  std::optional<Absence> absence = AbsenceOfNode(scope, *pod);
  if (absence || claim == nullptr) return absence;
  if (kube::IsDeleting(*claim) && ProblemOf(*pod)) {
    return Absence{"its pod cannot start, and a new pod would lose the deleted PVC",
                   scope.wall_millis};
  }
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
    census.causes.push_back(
        fmt::format("{} is unavailable because {}", server->pod, absence->what));
  }
  return census;
}

// A deleted pod or claim is gone long before its successor shows what became of the member. The
// last status covers that time, so that neither Stalled nor the token changes meanwhile.
bool StaysLost(const Scope& scope, uint64_t gid, const LostGroup& before) {
  return std::ranges::any_of(scope.Group(gid), [&](const Server* server) {
    if (server->status) return false;
    const kube::Object pod = scope.PodOf(*server);
    return before.for_good || pod == nullptr || kube::IsDeleting(*pod) ||
           kube::TextAt(*pod, "/status/phase") == "Pending";
  });
}

// Returns nothing if the group has a leader, or the members that may be left could elect one.
absl::StatusOr<std::optional<LostGroup>> JudgeGroup(const Scope& scope, const catalog::Group& group,
                                                    const LostGroup* before) {
  if (group.state() == catalog::Group::ABANDONED) {
    return LostGroup{.for_good = true, .abandoned = true, .causes = "it is abandoned"};
  }
  const uint64_t gid = group.gid();
  if (!shard::HasJoined(group) || std::ranges::any_of(scope.Group(gid), &Server::Leads)) {
    return std::nullopt;
  }
  KDB_ASSIGN_OR_RETURN(const Census census, CountVoters(scope, group));
  if (!census.causes.empty() && 2 * (census.gone + census.away) >= census.voters) {
    return LostGroup{.for_good = 2 * census.gone >= census.voters,
                     .causes = fmt::format("{}", fmt::join(census.causes, "; "))};
  }
  if (before == nullptr || !StaysLost(scope, gid, *before)) return std::nullopt;
  return LostGroup{.for_good = before->for_good, .causes = before->causes};
}

// Returns the last term of the best copy, or 0.
uint64_t NoteBestCopy(const Scope& scope, uint64_t gid, LostGroup* lost) {
  std::vector<std::string> addresses;
  for (const Server* server : scope.Group(gid)) {
    if (server->status) addresses.push_back(server->address);
  }
  if (gid == 0 || addresses.empty()) return 0;
  auto replies = scope.database.Inspect(addresses);
  std::vector<rescue::Answer> answers;
  for (size_t i = 0; i < addresses.size(); ++i) {
    if (replies[i].ok()) {
      // Only the rescue reads its files, and learns what they have.
      if (replies[i]->quarantined()) lost->copy = "perhaps the damaged one at " + addresses[i];
      if (!replies[i]->running() && !replies[i]->quarantined() && replies[i]->member_id() != 0) {
        lost->silent.push_back(scope.At(addresses[i])->pod);
      }
      answers.push_back({addresses[i], *std::move(replies[i])});
    } else if (scope.At(addresses[i])->status->cluster_id() == scope.cluster_id) {
      lost->copy = "perhaps the one at " + addresses[i];
    }
  }
  const catalog::Copy best =
      rescue::BestCopy(rescue::SurvivorsOf(scope.cluster_id, gid, answers), catalog::Copy());
  if (best.kind() == catalog::Copy::NONE) return 0;
  lost->copy = rescue::Describe(best);
  lost->bytes = best.bytes();
  lost->log_end = fmt::format("{}/{}", best.term(), best.index());
  if (best.time_ms() != 0) lost->whole_until = rescue::FormatTime(best.time_ms());
  return best.term();
}

// A copy is named by its member and the end of its log, so the same name means the same writes.
void RememberBestCopy(const LostGroup* before, LostGroup* lost) {
  if (before != nullptr && before->best_seen_until > lost->whole_until) {
    lost->best_seen = before->best_seen;
    lost->best_seen_until = before->best_seen_until;
    if (lost->copy == lost->best_seen) lost->whole_until = lost->best_seen_until;
  } else if (!lost->whole_until.empty()) {
    lost->best_seen = lost->copy;
    lost->best_seen_until = lost->whole_until;
  }
}

// A claim without a volume, or one that is going, has no copy.
void NoteSilentMembers(const Scope& scope, const catalog::Group& group, LostGroup* lost) {
  for (const catalog::Member& member : group.members()) {
    const Server* server = scope.At(member.address());
    if (server == nullptr || server->status || !WhyGone(scope, group, member, *server).empty())
      continue;
    const kube::Object claim = scope.ClaimOf(*server);
    if (claim == nullptr || IsBound(*claim)) lost->silent.push_back(server->pod);
  }
}

// A member restarts to fence itself, or has only just started.
bool AwaitsCopy(const Scope& scope, const Outage& outage) {
  const auto runs = [&](const std::string& name) {
    const kube::Object pod = scope.store.Get(kube::kPod, scope.cluster.ns, name);
    return pod != nullptr && !AbsenceOfNode(scope, *pod) && !ProblemOf(*pod) &&
           ContainerHasRun(*pod, "kv");
  };
  auto& since = scope.memory.Of<MajorityMemory>().copy_awaited_since;
  if (std::ranges::none_of(outage.groups, [&](const auto& lost) {
        return std::ranges::any_of(lost.second.silent, runs);
      })) {
    since.reset();
    return false;
  }
  if (!since) since = scope.now;
  return scope.now - *since < kCopyPatience;
}

// The term never falls when a survivor restarts. Once the group is abandoned, it stays as it is.
uint64_t TermOfToken(const LostGroup& lost, const LostGroup* before, uint64_t seen) {
  if (before == nullptr) return seen;
  return lost.abandoned ? before->term : std::max(before->term, seen);
}

// Without meta, the kv servers still know the groups and their members.
std::optional<catalog::Catalog> NewestCachedCatalog(const Scope& scope) {
  std::optional<catalog::Catalog> newest;
  int calls = 0;
  for (const Server& server : scope.servers) {
    if (server.gid == 0 || !server.status || server.status->cluster_id() != scope.cluster_id) {
      continue;
    }
    absl::StatusOr<catalog::Catalog> cached = scope.database.CachedCatalog(server.address);
    if (cached.ok() && cached->cluster_id() == scope.cluster_id &&
        (!newest || cached->version() > newest->version())) {
      newest = *std::move(cached);
    }
    if (++calls == kMostCatalogCalls) break;
  }
  return newest;
}

absl::StatusOr<Outage> OutageIn(const Scope& scope, const catalog::Catalog& catalog) {
  const auto last = ParseLostGroups(kube::PartAt(scope.cluster.status, "/outage/groups"));
  std::vector<const catalog::Group*> groups{&catalog.meta()};
  for (const catalog::Group& group : catalog.groups()) groups.push_back(&group);
  Outage outage{.known = true};
  for (const catalog::Group* group : groups) {
    const uint64_t gid = group->gid();
    const LostGroup* before = last.contains(gid) ? &last.at(gid) : nullptr;
    KDB_ASSIGN_OR_RETURN(std::optional<LostGroup> lost, JudgeGroup(scope, *group, before));
    if (!lost) continue;
    const uint64_t seen = std::max(NoteBestCopy(scope, gid, &*lost), group->leader_term());
    lost->term = TermOfToken(*lost, before, seen);
    RememberBestCopy(before, &*lost);
    if (gid != 0) NoteSilentMembers(scope, *group, &*lost);
    outage.groups[gid] = *std::move(lost);
  }
  outage.is_provisional = AwaitsCopy(scope, outage);
  JudgeRescue(scope.cluster.rescue, scope.cluster_id, catalog, &outage);
  return outage;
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

Outcome FindOutage(Scope& scope) {
  if (scope.cluster_id.empty() || scope.cluster.hibernate) return Done();
  // The members are another cluster's, so no recovery may be advised or run here.
  if (scope.memory.foreign_namespace) return Done();
  const std::optional<catalog::Catalog> cached =
      scope.catalog ? std::nullopt : NewestCachedCatalog(scope);
  const std::optional<catalog::Catalog>& catalog = scope.catalog ? scope.catalog : cached;
  if (!catalog) return Done();
  absl::StatusOr<Outage> outage = OutageIn(scope, *catalog);
  if (!outage.ok()) return ApiError(outage.status());
  scope.outage = *std::move(outage);
  return Done();
}

}  // namespace kdb::tasks
