// The Job of spec.restore founds and fills the cluster. Until it has succeeded, no proxy runs and
// Bootstrap is skipped, and with it all that changes the catalog. Bootstrap then records the id,
// and a cluster with a recorded id is never restored.
//
// The ConfigMap NAME-restore exists from before the first Job until the id is recorded. It outlives
// the KDBCluster, so that a later one does not serve half of the data.
#include <fmt/format.h>

#include <string>

#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/tasks.h"
#include "pkg/tls/certificate.h"

namespace kdb::tasks {
namespace {

// Finer steps would change the status in every pass.
constexpr uint64_t kProgressStepMiB = 256;
// The Job does not count evictions as failures, so it would start over without end.
constexpr int kTooManyEvictions = 3;

kube::Object ConfigMapNamed(const Scope& scope, const std::string& name) {
  return scope.store.Get(kube::kConfigMap, scope.cluster.ns, name);
}

bool IsFromSource(const kube::Json& config_map, const api::Restore& restore) {
  return kube::TextAt(config_map, "/data/restoredFrom") == restore.Source();
}

Outcome DeleteMark(Scope& scope, const kube::Json& mark) {
  const absl::Status status = DeleteObject(scope, kube::kConfigMap, mark);
  return status.ok() ? Done() : ApiError(status);
}

Outcome VolumesInUse(const Scope& scope, const std::string& content) {
  return Fail("RestoreRefused",
              fmt::format("the claims data-{}-* have {}. Restore under another name, or delete "
                          "this KDBCluster and these claims first",
                          scope.cluster.name, content));
}

// Is done if no server belongs to a cluster, and all of them say so.
Outcome CheckServersAreEmpty(const Scope& scope, const std::string& content) {
  Outcome worst;
  for (const Server& server : scope.servers) {
    if (server.status && !server.status->cluster_id().empty()) return VolumesInUse(scope, content);
    if (server.status || !scope.IsCore(server.gid)) continue;
    KeepWorse(Wait("WaitingForPods", fmt::format("{} does not answer yet", server.pod)), &worst);
  }
  return worst;
}

// Bootstrap deletes an identity whose volumes are gone. The restore begins after that.
Outcome OnRecordedCluster(Scope& scope, const kube::Object& mark) {
  const api::Cluster& cluster = scope.cluster;
  const kube::Object identity = ConfigMapNamed(scope, resources::IdentityName(cluster));
  const bool other = cluster.restore && identity && !IsFromSource(*identity, *cluster.restore);
  scope.awaits_restore =
      other || (cluster.restore && cluster.cluster_id.empty() && !scope.IsFounded());
  if (other && scope.IsFounded()) {
    return VolumesInUse(scope, "the data of cluster " + scope.cluster_id);
  }
  return mark != nullptr && identity != nullptr ? DeleteMark(scope, *mark) : Done();
}

// A Job of an earlier KDBCluster may still run, and could found the cluster at any moment.
Outcome AwaitNoRestorePod(const Scope& scope) {
  for (const kube::Object& pod : BackupObjects(scope, kube::kPod, "restore")) {
    if (!HasEnded(*pod)) return Wait("WaitingForPods", kube::NameOf(*pod) + " has not ended yet");
  }
  return Done();
}

// The mark is from a restore that the spec does not ask for.
Outcome DropOtherMark(Scope& scope, const kube::Json& mark) {
  Outcome outcome = CheckServersAreEmpty(scope, "a part of the data of an unfinished restore");
  if (outcome.done()) outcome = AwaitNoRestorePod(scope);
  if (outcome.done()) outcome = DeleteMark(scope, mark);
  return outcome.done() ? Wait("Creating", "an earlier restore has left no data") : outcome;
}

Outcome StartRestore(Scope& scope, const api::Restore& restore, const resources::Desired& job,
                     bool marked) {
  const api::Cluster& cluster = scope.cluster;
  Outcome outcome = CheckStore(scope, restore.pods.store, "spec.restore.store");
  if (outcome.done()) outcome = AwaitNoRestorePod(scope);
  if (outcome.done() && !marked) outcome = CheckServersAreEmpty(scope, "another cluster's data");
  if (!outcome.done()) return outcome;
  // The store may not show the identity that the last pass recorded.
  const absl::Status identity =
      scope.api.Get(kube::kConfigMap, cluster.ns, resources::IdentityName(cluster)).status();
  if (identity.ok()) {
    outcome = CheckName(scope, kube::kConfigMap, resources::IdentityName(cluster));
    return outcome.done() ? Wait("Creating", "the cluster's id is being recorded") : outcome;
  }
  if (!absl::IsNotFound(identity)) return ApiError(identity);
  if (!marked) outcome = CreateOnce(scope, resources::RestoreMark(cluster, restore));
  if (outcome.done()) outcome = CreateOnce(scope, job);
  return outcome.done() ? Wait("Restoring", "the Job starts") : outcome;
}

std::string RestoreProgress(const Scope& scope) {
  if (!scope.catalog) return "founds the cluster";
  uint64_t bytes = 0;
  if (scope.moves) {
    for (const metapb::GroupUsage& group : scope.moves->groups()) bytes += group.bytes();
  }
  const uint64_t mib = (bytes >> 20) / kProgressStepMiB * kProgressStepMiB;
  return mib == 0 ? "fills the groups" : fmt::format("fills the groups, which have {} MiB", mib);
}

// The catalog of this pass may be older than the Job's end. AssignSlots must not act on that one.
Outcome FinishRestore(Scope& scope, const kube::Json& report) {
  if (!scope.catalog || scope.roster.founding) {
    return Wait("WaitingForPods", "the restore has ended, but meta does not show its slots yet");
  }
  if (const int64_t time_s = SecondsAt(report, "/time"); time_s != 0) {
    scope.restored = {{"backup", kube::TextAt(report, "/backup")},
                      {"time", tls::FormatTime(time_s)}};
  }
  return Done();
}

Outcome FollowRestore(Scope& scope, const api::Restore& restore, const kube::Json& job,
                      const kube::Json& wanted) {
  const JobState state = StateOfJob(scope, job);
  const std::string name = kube::NameOf(job);
  const bool owned = IsOwned(scope.cluster, job);
  if (owned && state.phase == JobState::Phase::kSucceeded)
    return FinishRestore(scope, state.report);
  const bool runs = state.phase == JobState::Phase::kRunning;
  if (!owned || (!runs && IsOutdatedJob(job, wanted))) {
    const Outcome outcome = DeleteJob(scope, job);
    return outcome.done() ? Wait("Restoring", "the Job starts again") : outcome;
  }
  if (state.phase == JobState::Phase::kFailed) {
    return Fail("RestoreFailed",
                fmt::format("{}; to go on, remove the cause and run: kubectl -n {} delete job {}",
                            state.trouble, scope.cluster.ns, name));
  }
  const std::string trouble = state.trouble.empty() ? "" : "; " + state.trouble;
  if (!runs && state.evictions >= kTooManyEvictions) {
    return Fail("RestoreEvicted",
                fmt::format("{} pods of the Job {} were evicted{}; give it room with "
                            "spec.restore.scratch.size or spec.restore.resources",
                            state.evictions, name, trouble));
  }
  if (runs) {
    return Wait("Restoring", fmt::format("the Job {} {}{}", name, RestoreProgress(scope), trouble));
  }
  Outcome store = CheckStore(scope, restore.pods.store, "spec.restore.store");
  if (!store.done()) return store;
  return Wait("WaitingForPods", fmt::format("the Job {} has no running pod{}", name, trouble));
}

}  // namespace

Outcome RestoreData(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  const std::string name = resources::RestoreName(cluster);
  const kube::Object mark = ConfigMapNamed(scope, name);
  if (!scope.cluster_id.empty()) return OnRecordedCluster(scope, mark);
  if (!cluster.restore && mark == nullptr) return Done();
  scope.awaits_restore = true;
  const kube::Object job = scope.store.Get(kube::kJob, cluster.ns, name);
  if (cluster.hibernate) {
    return job == nullptr || StateOfJob(scope, *job).Finished() ? Done() : DeleteJob(scope, *job);
  }
  if (!cluster.restore || (mark != nullptr && !IsFromSource(*mark, *cluster.restore))) {
    return DropOtherMark(scope, *mark);
  }
  const api::Restore& restore = *cluster.restore;
  const resources::Desired wanted = resources::RestoreJob(cluster, restore, scope.roster.chosen);
  return job == nullptr ? StartRestore(scope, restore, wanted, mark != nullptr)
                        : FollowRestore(scope, restore, *job, wanted.object);
}

}  // namespace kdb::tasks
