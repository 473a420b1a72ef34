// Carries out spec.rescue: a new group for each lost one, and a Job that runs `kdb-backup rescue`.
// That program keeps its progress in meta, so the operator and the Job may end at any step.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/resources/quantity.h"
#include "operator/tasks/groups.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/no_majority.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/obstacles.h"
#include "operator/tasks/restarting/templates.h"
#include "operator/tasks/storage/claim_templates.h"
#include "operator/tasks/storage/sizes.h"
#include "operator/tasks/storage/volumes.h"
#include "operator/tasks/tasks.h"
#include "pkg/rescue/report.h"
#include "pkg/shard/rescues.h"

namespace kdb::tasks {
namespace {

struct RescueMemory {
  // When the rescue began to wait for a proxy that has an old catalog.
  std::optional<std::chrono::nanoseconds> old_catalog_since;
};

// A healthy proxy reports a new catalog to meta well within this time.
constexpr std::chrono::seconds kOldCatalogPatience{20};

// A replay shows no progress, so its limit grows with the data.
std::chrono::seconds RescueLimit(const Scope& scope) {
  constexpr uint64_t kSlowestBytesPerSecond = 2 << 20;
  uint64_t bytes = 0;
  for (const auto& [gid, lost] : scope.outage.groups) {
    const catalog::LostGroup* chosen = shard::FindLost(scope.catalog->rescue(), gid);
    bytes += std::max(lost.bytes, chosen == nullptr ? 0 : chosen->copy().bytes());
  }
  return std::chrono::minutes(20) + std::chrono::seconds(bytes / kSlowestBytesPerSecond);
}

// Returns the accepted time of each group whose copy the Job has yet to choose.
std::map<uint64_t, int64_t> OpenConsent(const Scope& scope) {
  std::map<uint64_t, int64_t> times = scope.outage.accepted_until_s;
  std::erase_if(times, [&](const auto& accepted) {
    const catalog::LostGroup* lost = shard::FindLost(scope.catalog->rescue(), accepted.first);
    return lost != nullptr && lost->has_copy();
  });
  return times;
}

// Consent covers a loss, and no larger one.
Outcome CheckConsent(const Scope& scope) {
  for (const auto& [gid, until_s] : OpenConsent(scope)) {
    if (SecondsIn(scope.outage.groups.at(gid).whole_until) >= until_s) continue;
    return Fail(
        "CopyAway",
        fmt::format("the quorum-loss recovery waits, because the copy that you accepted for group "
                    "{} is unavailable. Using another copy needs your confirmation. Now {}. {}",
                    gid, DescribeLostShards(scope), ShardsWayOut(scope)));
  }
  return Done();
}

// The Job checks the consent again. It judges the copy by the end of its log, which a restart or a
// wrong clock does not change. The time holds for slots that the copy lacks, also in a resumed run.
std::string WholeUntilFlag(const Scope& scope) {
  const std::map<uint64_t, int64_t> open = OpenConsent(scope);
  std::vector<std::string> limits;
  for (const auto& [gid, until_s] : scope.outage.accepted_until_s) {
    if (until_s == 0) continue;
    const LostGroup& lost = scope.outage.groups.at(gid);
    limits.push_back(fmt::format("{}={}", gid, rescue::FormatTime(until_s * 1000)));
    // chooseAgain gives up the chosen copy, but accepts no larger loss.
    if (scope.cluster.rescue.choose_again && !open.contains(gid) &&
        SecondsIn(lost.whole_until) < until_s) {
      continue;
    }
    if (!lost.log_end.empty()) limits.push_back(fmt::format("{}={}", gid, lost.log_end));
  }
  return fmt::format("{}", fmt::join(limits, ","));
}

// Groups without data that an earlier pass, or a scale-out, has begun to add.
Gids SpareGroups(const Scope& scope) {
  const catalog::Catalog& catalog = *scope.catalog;
  Gids spare = scope.roster.waiting;
  for (const uint64_t gid : scope.roster.core) {
    if (scope.FindGroup(gid)->state() == catalog::Group::JOINED) spare.insert(gid);
  }
  for (const uint64_t gid : SlotOwners(catalog)) spare.erase(gid);
  for (const catalog::Move& move : catalog.moves()) {
    spare.erase(move.from());
    spare.erase(move.to());
  }
  for (const uint64_t gid : catalog.wanted()) spare.erase(gid);
  for (const uint64_t gid : scope.outage.Shards()) spare.erase(gid);
  return spare;
}

// Follows from the catalog and the objects alone, so each pass picks the same groups.
Gids RescueTargets(const Scope& scope) {
  const Gids& lost = scope.outage.accepted;
  Gids targets, needy = lost, lost_targets;
  for (const catalog::LostGroup& group : scope.catalog->rescue().groups()) {
    if (lost.contains(group.to())) {
      lost_targets.insert(group.to());
    } else if (group.to() != 0) {
      targets.insert(group.to());
      needy.erase(group.gid());
    }
  }
  // The Job takes one new group for each that needs one, or one for all. A lost target shares its
  // successor with the group that it replaced.
  const bool shares = needy.size() == lost_targets.size() + 1;
  const size_t wanted = targets.size() + (shares ? 1 : needy.size());
  for (const uint64_t gid : SpareGroups(scope)) {
    if (targets.size() < wanted) targets.insert(gid);
  }
  for (uint64_t gid = scope.roster.unused_id; targets.size() < wanted; ++gid) targets.insert(gid);
  return targets;
}

Outcome ApplyTargets(Scope& scope, const Gids& targets) {
  for (const uint64_t gid : targets) {
    if (scope.IsCore(gid)) continue;
    Outcome outcome = ApplyGroup(scope, gid);
    if (!outcome.done()) return outcome;
  }
  return Done();
}

bool WaitsForOldStorage(const Scope& scope, uint64_t gid, const Problem& cause) {
  const api::Servers& spec = scope.cluster.ServersOf(gid);
  const auto waits = [&](const Server* server) {
    const kube::Object claim = scope.ClaimOf(*server);
    return claim != nullptr && (!IsBound(*claim) || cause.reason == "PodNotStarted") &&
           (HasOtherClass(spec, *claim) || IsOversize(spec, *claim));
  };
  return StorageBeforeTrial(scope, gid) && std::ranges::any_of(scope.Group(gid), waits);
}

// The Job joins the new groups, which takes all of their servers.
Outcome AwaitTargets(const Scope& scope, const Gids& targets) {
  for (const uint64_t gid : targets) {
    if (scope.IsCore(gid)) continue;
    if (Outcome outcome = CheckVolumes(scope, gid); !outcome.done()) return outcome;
    const auto servers = scope.Group(gid);
    const auto answers = [](const Server* server) { return server->status.has_value(); };
    if (!servers.empty() && std::ranges::all_of(servers, answers)) continue;
    if (const auto cause = FindObstacle(scope, targets)) {
      const char* storage =
          WaitsForOldStorage(scope, gid, *cause)
              ? ". The group uses the old storage settings, because the new settings are untested. "
                "Without spec.moveMembers, its new PVCs get the new settings"
              : "";
      return Fail(cause->reason,
                  "the quorum-loss recovery needs a new group, but " + cause->message + storage,
                  cause->limit);
    }
    return Wait("Rescuing", fmt::format("the servers of the new group {} are starting", gid),
                {kube::kStatefulSet, resources::ServersName(scope.cluster, gid)});
  }
  return Done();
}

// GrowVolumes leaves out the groups that have not joined. A volume that cannot grow may still be
// large enough: the Job checks the room, and reports a lack of it.
Outcome GrowTargets(Scope& scope, const Gids& targets) {
  const auto leave_to_job = [](std::string_view /*why*/, bool /*for_good*/) { return Done(); };
  Outcome worst;
  for (const Server& server : scope.servers) {
    const kube::Object claim = scope.ClaimOf(server);
    if (claim == nullptr || !targets.contains(server.gid) || scope.IsCore(server.gid)) continue;
    const std::string& size = scope.cluster.ServersOf(server.gid).storage_size;
    KeepWorse(GrowVolume(scope, *claim, size, leave_to_job), &worst);
  }
  return worst;
}

Outcome StartRescue(Scope& scope, const Gids& targets, const resources::Desired& job) {
  Outcome outcome = AwaitTargets(scope, targets);
  if (outcome.done()) outcome = GrowTargets(scope, targets);
  if (outcome.done()) {
    outcome = CheckStore(scope, scope.cluster.rescue.pods.store, "spec.backup.store");
  }
  if (outcome.done()) outcome = CreateOnce(scope, job);
  return outcome.done()
             ? Wait("Rescuing", "the Job is starting", {kube::kJob, kube::NameOf(job.object)})
             : outcome;
}

std::string RescueProgress(const catalog::Rescue& rescue) {
  if (rescue.groups().empty()) return "is checking the servers";
  if (rescue.move() == 0) return "is replaying the best copies";
  return fmt::format("is filling the new groups: {} slots left", rescue.left_size());
}

// A refusal may name a choice that only a person can make.
Outcome RescueRefused(const Scope& scope, const std::string& job, const JobState& state) {
  const api::Cluster& cluster = scope.cluster;
  std::string message =
      fmt::format("{}; to continue, remove the cause and run `kubectl -n {} delete job {}`",
                  state.trouble, cluster.ns, job);
  for (const auto& [flag, field] :
       {std::pair("--empty", "acceptEmptySlots"), std::pair("--choose-again", "chooseAgain")}) {
    if (!state.flags.contains(flag)) continue;
    kube::Json fields;
    fields[field] = cluster.rescue.token;
    message += fmt::format(", or set {}: `{}`", field, RescuePatch(cluster, fields));
  }
  if (state.flags.contains("--whole-until")) {
    message += fmt::format(
        ", or accept any copy, however old: `{}`",
        RescuePatch(cluster, {{"acceptDataLoss", api::WithoutTimes(cluster.rescue.token)}}));
  }
  return Fail("RescueFailed", message);
}

Outcome FollowRescue(Scope& scope, const kube::Json& job, const kube::Json& wanted) {
  const JobState state = StateOfJob(scope, job);
  const std::string name = kube::NameOf(job);
  const bool runs = state.phase == JobState::Phase::kRunning;
  const bool other_request = kube::AnnotationOf(job, resources::kRequestAnnotation) !=
                             kube::AnnotationOf(wanted, resources::kRequestAnnotation);
  if (!IsOwned(scope.cluster, job) || other_request || (!runs && IsOutdatedJob(job, wanted))) {
    const Outcome outcome = DeleteJob(scope, job);
    return outcome.done() ? Wait("Rescuing", "the Job is restarting", {kube::kJob, name}) : outcome;
  }
  if (state.phase == JobState::Phase::kFailed) return RescueRefused(scope, name, state);
  if (state.Finished())
    return Wait("Rescuing", "the Job has ended; waiting for meta to show that", OnServers());
  const std::string trouble = state.trouble.empty() ? "" : "; " + state.trouble;
  if (runs) {
    return Wait(
        "Rescuing",
        fmt::format("the Job {} {}{}", name, RescueProgress(scope.catalog->rescue()), trouble),
        {kube::kJob, name, RescueProgress(scope.catalog->rescue()), RescueLimit(scope)});
  }
  return Wait("Rescuing", fmt::format("the Job {} has no running pod{}", name, trouble),
              {kube::kJob, name});
}

Outcome AdvanceRescue(Scope& scope, const kube::Object& job) {
  // A follower's catalog may lack the targets that meta has recorded.
  if (!scope.moves)
    return Wait("MetaUnavailable", "the quorum-loss recovery waits for meta's leader to answer",
                OnServers());
  const Gids targets = RescueTargets(scope);
  if (Outcome outcome = ApplyTargets(scope, targets); !outcome.done()) return outcome;
  const bool runs = job != nullptr && StateOfJob(scope, *job).phase == JobState::Phase::kRunning;
  if (Outcome consent = runs ? Done() : CheckConsent(scope); !consent.done()) {
    // A new Job starts when the copy is back.
    const Outcome deleted = job == nullptr ? Done() : DeleteJob(scope, *job);
    return deleted.done() ? consent : deleted;
  }
  const resources::Desired wanted =
      resources::RescueJob(scope.cluster, scope.cluster_id, targets, WholeUntilFlag(scope));
  return job == nullptr ? StartRescue(scope, targets, wanted)
                        : FollowRescue(scope, *job, wanted.object);
}

// A Job that has abandoned its groups goes on: they would only stay unavailable otherwise.
Outcome StopUnwantedJob(Scope& scope, const kube::Object& job) {
  if (job == nullptr || StateOfJob(scope, *job).Finished()) return Done();
  if (scope.cluster.hibernate) return DeleteJob(scope, *job);
  if (!scope.moves) return Done();  // the catalog may be an old one
  const auto abandoned = [&](uint64_t gid) { return shard::IsAbandoned(*scope.catalog, gid); };
  return std::ranges::any_of(resources::GroupsOfRescueJob(*job), abandoned)
             ? Done()
             : DeleteJob(scope, *job);
}

// Returns null if no proxy reports a catalog from before the last group was abandoned. A proxy's
// id begins with its setting `instance`, which is the name of its pod.
kube::Object ProxyWithOldCatalog(const Scope& scope, const rescuepb::SurveyReply& survey) {
  for (const kube::Object& pod : scope.ProxyPods()) {
    const auto is_behind = [&](const rescuepb::ProxyState& proxy) {
      return proxy.proxy().starts_with(kube::NameOf(*pod) + "/") && proxy.has_catalog_version() &&
             proxy.catalog_version() < survey.catalog().rescue().abandoned_at();
    };
    if (!kube::IsDeleting(*pod) && std::ranges::any_of(survey.proxies(), is_behind)) return pod;
  }
  return nullptr;
}

}  // namespace

// The Job pairs the groups, so each new group has room for the largest lost one.
Outcome SizeRescueTargets(Scope& scope) {
  if (!scope.catalog || scope.outage.accepted.empty()) return Done();
  uint64_t bytes = 0;
  for (const uint64_t gid : scope.outage.accepted) {
    const std::string& size = scope.cluster.ServersOf(gid).storage_size;
    bytes = std::max(bytes, resources::ParseQuantity(size).value_or(0));
  }
  for (const uint64_t gid : RescueTargets(scope)) RaiseSize(scope, gid, bytes);
  return Done();
}

Outcome RescueGroups(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  const kube::Object job = scope.store.Get(kube::kJob, cluster.ns, resources::RescueName(cluster));
  if (cluster.hibernate) return StopUnwantedJob(scope, job);
  if (!scope.catalog) return Done();  // RequireCatalog reports that
  if (!scope.outage.accepted.empty()) {
    Outcome outcome = AdvanceRescue(scope, job);
    // A recovery that is stuck may need a new image, so it must not hold restarts back.
    if (outcome.kind == Outcome::Kind::kFail) scope.activities.Remove(Activity::kRecovery);
    return outcome;
  }
  if (Outcome outcome = StopUnwantedJob(scope, job); !outcome.done()) return outcome;
  return scope.catalog->has_rescue() ? Wait("Rescuing", "waiting for spec.rescue", OnServers())
                                     : Done();
}

// Such a proxy could still reach old members that return, so the Job waits for it.
Outcome RestartOldProxies(Scope& scope) {
  auto& since = scope.memory.Of<RescueMemory>().old_catalog_since;
  if (!scope.catalog->has_rescue() || scope.outage.accepted.empty()) {
    since.reset();
    return Done();
  }
  const absl::StatusOr<rescuepb::SurveyReply> survey = scope.database.SurveyRescue();
  if (!survey.ok()) return Retry("MetaUnavailable", survey.status());
  const kube::Object pod = ProxyWithOldCatalog(scope, *survey);
  if (pod == nullptr) {
    since.reset();
    return Done();
  }
  if (!since) since = scope.now;
  if (scope.now - *since < kOldCatalogPatience) return Done();
  // An eviction could wait for good: the other proxies may have been on the lost nodes.
  if (absl::Status s = DeleteObject(scope, kube::kPod, *pod); !s.ok()) return ApiError(s);
  since.reset();
  return Wait("Rescuing", kube::NameOf(*pod) + " is restarting, because its catalog is outdated",
              OnPod(kube::NameOf(*pod)));
}

// The claims stay: they may hold writes that the rescue did not take.
Outcome RemoveRescuedGroups(Scope& scope) {
  const Gids gids = RescuedGroups(*scope.catalog);
  if (gids.empty()) return Done();
  // The servers must stop even if a claim cannot be marked.
  Outcome marking;
  for (const kube::Object& claim : scope.ObjectsOf(kube::kVolumeClaim, gids)) {
    if (!IsBound(*claim) || IsAbandoned(*claim)) continue;
    kube::Json patch;
    patch["metadata"]["annotations"][kAbandonedAnnotation] = "true";
    const absl::Status status =
        scope.api.Patch(kube::kVolumeClaim, scope.cluster.ns, kube::NameOf(*claim), patch).status();
    if (!status.ok() && !absl::IsNotFound(status)) marking = ApiError(status);
  }
  for (const kube::Kind& kind : {kube::kStatefulSet, kube::kService, kube::kDisruptionBudget}) {
    for (const kube::Object& object : scope.ObjectsOf(kind, gids)) {
      if (absl::Status s = DeleteObject(scope, kind, *object); !s.ok()) return ApiError(s);
    }
  }
  for (const kube::Object& pod : scope.ObjectsOf(kube::kPod, gids)) {
    // Pods have no owner while their StatefulSet is made anew.
    if (!kube::IsDeleting(*pod) && scope.SetOf(GroupOfObject(*pod)) != nullptr) continue;
    const absl::Status status =
        DeleteObject(scope, kube::kPod, *pod, {.force = AbsenceOfNode(scope, *pod).has_value()});
    if (!status.ok()) return ApiError(status);
  }
  return marking;
}

}  // namespace kdb::tasks
