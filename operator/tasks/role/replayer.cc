// Keeps the replayer of a standby: a StatefulSet with one pod, whose volume has a copy of the
// primary's data. The replayer can end at any step, and fills an empty volume again.
#include <fmt/format.h>

#include <chrono>
#include <optional>
#include <string>

#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/tasks/backups/new_servers.h"
#include "operator/tasks/diagnosis.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/obstacles.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/role/logins.h"
#include "operator/tasks/role/role.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/storage/claim_deletion.h"
#include "operator/tasks/storage/claim_templates.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// The first fill is a restore, and shows as little progress.
constexpr std::chrono::hours kFillLimit{12};
constexpr std::chrono::minutes kFillProblemLimit{5};
// After the promotion, the replayer leaves a note in the store, and then ends.
constexpr std::chrono::seconds kReplayerEndPatience{30};
// The watch may deliver a pod before its claim.
constexpr std::chrono::seconds kNewClaimPatience{30};

struct ReplayerMemory {
  std::optional<std::chrono::nanoseconds> promoted_since;
};

// Each is null if it does not exist.
struct ReplayerObjects {
  kube::Object set;
  kube::Object pod;
  kube::Object claim;
};

ReplayerObjects FindReplayer(const Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  const std::string pod = resources::ReplayerPodName(cluster);
  return {scope.store.Get(kube::kStatefulSet, cluster.ns, resources::StandbyName(cluster)),
          scope.store.Get(kube::kPod, cluster.ns, pod),
          scope.store.Get(kube::kVolumeClaim, cluster.ns, resources::ClaimName(pod))};
}

Outcome AwaitReplayer(const Scope& scope, std::string message) {
  return Wait(scope.cluster_id.empty() ? "Creating" : "ReplayerDown", std::move(message),
              {kube::kStatefulSet, resources::StandbyName(scope.cluster)});
}

Outcome AfterDeletion(const Scope& scope, const absl::Status& status, std::string message) {
  return status.ok() ? AwaitReplayer(scope, std::move(message)) : ApiError(status);
}

// The volume of an earlier standby would not fit the new one.
Outcome PrepareNewStandby(Scope& scope, const ReplayerObjects& present) {
  if (Outcome outcome = AwaitEmptyServers(scope, RefuseStandby(scope)); !outcome.done()) {
    return outcome;
  }
  if (present.claim == nullptr) return Done();
  return AfterDeletion(scope, DeleteClaim(scope, *present.claim, ClaimReason::kScratch).status(),
                       "the PVC of an earlier replayer is being deleted");
}

// A StatefulSet's claim template cannot change.
bool MakesOtherClaims(const kube::Json& set, const kube::Json& wanted) {
  constexpr char kTemplate[] = "/spec/volumeClaimTemplates/0";
  const kube::Json& present = kube::PartAt(set, kTemplate);
  const kube::Json& claim = kube::PartAt(wanted, kTemplate);
  return RequestOf(present) != RequestOf(claim) ||
         kube::TextAt(present, "/spec/storageClassName") !=
             kube::TextAt(claim, "/spec/storageClassName");
}

Outcome GrowScratch(Scope& scope, const kube::Object& claim, const std::string& size) {
  kube::Json patch;
  patch["spec"]["resources"]["requests"]["storage"] = size;
  if (claim == nullptr || !IsBound(*claim) || kube::IsDeleting(*claim) ||
      RequestOf(patch) <= RequestOf(*claim)) {
    return Done();
  }
  const std::string name = kube::NameOf(*claim);
  const absl::Status status =
      scope.api.Patch(kube::kVolumeClaim, scope.cluster.ns, name, patch).status();
  if (status.ok()) return Done();
  if (!absl::IsPermissionDenied(status) && !absl::IsInvalidArgument(status)) {
    return ApiError(status);
  }
  return Fail(
      "VolumeNotGrown",
      fmt::format("the PVC {} cannot grow to spec.standby.scratch.size: {}. For a new "
                  "volume, delete that PVC and the pod {}; the replayer then copies all "
                  "data again",
                  name, std::string(status.message()), resources::ReplayerPodName(scope.cluster)));
}

// The pod waits for a volume that is local to a lost node.
Outcome ReplaceLostScratch(Scope& scope, const kube::Json& pod, const kube::Json& claim) {
  const auto absence = AbsenceOfVolume(scope, pod, claim);
  if (!absence.ok()) return ApiError(absence.status());
  const std::optional<Absence>& lost = *absence;
  const auto& delay = scope.cluster.replacement_delay;
  if (!lost || !delay) return Done();
  const int64_t due_millis = lost->since_millis + delay->count();
  if (due_millis > scope.wall_millis) {
    return Wait("ReplayerDown",
                lost->what + "; the replayer gets a new volume after spec.replacementDelay",
                {.kind = kube::kPod, .name = kube::NameOf(pod), .due_millis = due_millis});
  }
  return AfterDeletion(scope, DeleteClaim(scope, claim, ClaimReason::kScratch).status(),
                       "the replayer gets a new volume, because " + lost->what);
}

// A rolling update would wait for a pod that cannot start, so the operator deletes the pod itself.
Outcome RenewReplayerPod(Scope& scope, const ReplayerObjects& present) {
  if (present.pod == nullptr) return Done();
  const kube::Json& pod = *present.pod;
  const kube::Object set =
      Observed(scope, kube::kStatefulSet, resources::StandbyName(scope.cluster));
  const auto differs = [&](const char* name) {
    return set != nullptr && kube::AnnotationOf(pod, name) !=
                                 kube::AnnotationOf(kube::PartAt(*set, "/spec/template"), name);
  };
  // Only a new pod gets a new claim.
  const bool lacks_claim = !HasNode(pod) &&
                           (present.claim == nullptr || kube::IsDeleting(*present.claim)) &&
                           AgeOf(scope, pod) > kNewClaimPatience;
  if (differs(resources::kJobStampAnnotation) || differs(kRestartMark) || lacks_claim) {
    return AfterDeletion(scope, DeleteObject(scope, kube::kPod, pod), "the replayer is restarting");
  }
  if (HasNode(pod) || present.claim == nullptr) return Done();
  return ReplaceLostScratch(scope, pod, *present.claim);
}

Outcome CheckReplayerPod(const Scope& scope, const kube::Object& pod) {
  if (pod == nullptr) {
    const std::string refusal = RefusalOfPods(scope, {resources::StandbyName(scope.cluster)}, "");
    return AwaitReplayer(scope,
                         "the replayer has no pod" + (refusal.empty() ? "" : ": " + refusal));
  }
  const std::string name = kube::NameOf(*pod);
  if (const std::optional<Absence> absence = AbsenceOfNode(scope, *pod)) {
    return AwaitReplayer(scope, fmt::format("{} is unavailable, because {}", name, absence->what));
  }
  if (const std::optional<Problem> problem = DiagnosePod(scope, *pod)) {
    if (problem->reason != "ServersFail" || ContainerRuns(*pod, resources::kBackupContainer)) {
      return Fail(problem->reason, problem->message, problem->limit);
    }
    return Fail("ReplayerFails", fmt::format("pod {}: {}", name, ErrorOfPod(*pod)), problem->limit);
  }
  return IsReady(*pod) ? Done() : AwaitReplayer(scope, name + " is not ready");
}

// A standby that falls behind stays Ready: its primary may be lost, and the spec must still change.
Outcome AwaitFill(const Scope& scope) {
  if (scope.cluster_id.empty() || StandbySeconds(scope) != 0) return Done();
  if (const std::string problem = ReplayerProblem(scope); !problem.empty()) {
    return Fail("ReplayerProblem", problem, kFillProblemLimit);
  }
  const std::string activity = scope.moves ? scope.moves->standby().activity() : "";
  return Wait("Filling", "the standby has no complete recovery point yet",
              {kube::kStatefulSet, resources::StandbyName(scope.cluster), activity, kFillLimit});
}

Outcome ApplyReplayer(Scope& scope, const api::Standby& standby, const ReplayerObjects& present) {
  const api::Cluster& cluster = scope.cluster;
  const resources::Desired wanted = resources::ReplayerSet(
      cluster, standby, scope.cluster_id.empty() ? scope.roster.chosen : scope.roster.core);
  if (present.set != nullptr && IsOwned(cluster, *present.set) &&
      MakesOtherClaims(*present.set, wanted.object)) {
    return AfterDeletion(scope, DeleteObject(scope, kube::kStatefulSet, *present.set),
                         "the replayer restarts for spec.standby.scratch");
  }
  Outcome worst = ApplyAll(scope, {wanted});
  if (!worst.done() || cluster.hibernate) return worst;
  worst = RenewReplayerPod(scope, present);
  if (worst.done()) worst = CheckReplayerPod(scope, present.pod);
  const std::string size =
      kube::TextAt(wanted.object, "/spec/volumeClaimTemplates/0/spec/resources/requests/storage");
  KeepWorse(GrowScratch(scope, present.claim, size), &worst);
  return worst.done() ? AwaitFill(scope) : worst;
}

// The replayer keeps running, so the standby stays current if the removal was a mistake.
Outcome OnRemovedStandby(Scope& scope) {
  if (scope.cluster.hibernate) {
    return DeleteOwned(scope, kube::kStatefulSet, resources::StandbyName(scope.cluster));
  }
  return Fail(
      "StandbyRemoved",
      "this cluster is a standby that was not promoted, so it serves nothing: set "
      "spec.standby again. For an empty cluster, delete this KDBCluster and its PVCs first");
}

bool ReplayerMayStillWork(const Scope& scope, const kube::Object& pod) {
  auto& since = scope.memory.Of<ReplayerMemory>().promoted_since;
  if (!since) since = scope.now;
  return pod != nullptr && ContainerRuns(*pod, resources::kBackupContainer) &&
         scope.now - *since < kReplayerEndPatience;
}

}  // namespace

Outcome KeepReplayer(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!scope.stands_by) return Done();
  if (HasOtherData(scope) || scope.memory.foreign_namespace) {
    return DeleteOwned(scope, kube::kStatefulSet, resources::StandbyName(cluster));
  }
  if (!cluster.standby) return OnRemovedStandby(scope);
  ReplayerObjects present = FindReplayer(scope);
  const auto newest = Newest(scope, kube::kStatefulSet, resources::StandbyName(cluster));
  if (!newest.ok()) return ApiError(newest.status());
  present.set = *newest;
  Outcome worst;
  if (!cluster.hibernate) {
    worst = CheckStore(scope, cluster.standby->pods.store, "spec.standby.store");
  }
  if (present.set == nullptr && !scope.catalog) {
    // Bootstrap reports on meta, or forgets an id whose volumes are gone.
    if (cluster.hibernate || !scope.cluster_id.empty() || scope.IsFounded()) return worst;
    KeepWorse(PrepareNewStandby(scope, present), &worst);
    if (!worst.done()) return worst;
  }
  KeepWorse(ApplyReplayer(scope, *cluster.standby, present), &worst);
  return worst;
}

// The StatefulSet goes first: as long as it exists, it makes new claims.
Outcome RemoveReplayer(Scope& scope) {
  const ReplayerObjects present = FindReplayer(scope);
  if (!IsPromoted(scope) || (present.set == nullptr && present.claim == nullptr)) return Done();
  absl::Status status;
  if (present.set == nullptr) {
    status = DeleteClaim(scope, *present.claim, ClaimReason::kScratch).status();
    return status.ok() ? Done() : ApiError(status);
  }
  if (!ReplayerMayStillWork(scope, present.pod)) {
    status = AcceptGeneratedLogins(scope);
    if (status.ok()) status = DeleteObject(scope, kube::kStatefulSet, *present.set);
  }
  return status.ok() ? Deferred("Promoted", "the replayer is ending") : ApiError(status);
}

}  // namespace kdb::tasks
