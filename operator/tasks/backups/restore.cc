// The Job of spec.restore founds and fills the cluster. Until it has succeeded, no proxy runs and
// Bootstrap is skipped, and with it all that changes the catalog. Bootstrap then records the id,
// and a cluster with a recorded id is never restored.
//
// The ConfigMap NAME-restore exists from before the first Job until the id is recorded. It outlives
// the KDBCluster, so that a later one does not serve half of the data. It also records what the
// KDBBackup of a restore by name said, because that object may be deleted or replaced midway.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/tasks/backups/named_backup.h"
#include "operator/tasks/backups/new_servers.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/tasks.h"
#include "pkg/tls/certificate.h"

namespace kdb::tasks {
namespace {

// Finer steps would change the status in every pass.
constexpr uint64_t kProgressStepMiB = 256;
// The download and the replay of a group show no progress, and the size of the backup is not known.
constexpr std::chrono::hours kRestoreLimit{12};
// The Job does not count evictions as failures, so it would start over without end.
constexpr int kTooManyEvictions = 3;

kube::Object ConfigMapNamed(const Scope& scope, const std::string& name) {
  return scope.store.Get(kube::kConfigMap, scope.cluster.ns, name);
}

// A Job that has founded the cluster keeps its time, so allowStale belongs to the source.
bool IsFromSource(const kube::Json& config_map, const api::Restore& restore) {
  return kube::TextAt(config_map, "/data/restoredFrom") == restore.Source() &&
         (kube::TextAt(config_map, "/data/allowStale") == "true") == restore.allow_stale;
}

Outcome DeleteMark(Scope& scope, const kube::Json& mark) {
  const absl::Status status = DeleteObject(scope, kube::kConfigMap, mark);
  return status.ok() ? Done() : ApiError(status);
}

// `keeping` says how to serve the data instead, if that is possible. It comes first.
Outcome VolumesInUse(const Scope& scope, const std::string& content, const std::string& keeping) {
  return Fail("RestoreRefused",
              fmt::format("the PVCs data-{}-* have {}. {}Restore under another name, or, if nobody "
                          "needs that data, delete this KDBCluster and these PVCs first",
                          scope.cluster.name, content, keeping));
}

Outcome CheckServersAreEmpty(const Scope& scope, const std::string& content,
                             const std::string& keeping = "") {
  return AwaitEmptyServers(scope, VolumesInUse(scope, content, keeping));
}

// A name may be used again, so a new KDBCluster also compares the ids if the KDBBackup exists. A
// KDBCluster that has accepted its data keeps that data, whatever becomes of the name.
bool CameFromName(const Scope& scope, const kube::Json& identity) {
  const api::Cluster& cluster = scope.cluster;
  const std::string& name = cluster.restore->backup_name;
  const kube::Json restored = resources::RestoredIn(identity);
  if (kube::TextAt(restored, "/backupName") != name) return false;
  if (!scope.restored.is_null() || kube::TextAt(identity, "/data/restoredBy") == cluster.uid ||
      scope.store.Get(kube::kBackup, cluster.ns, name) == nullptr) {
    return true;
  }
  kube::Json named;
  return FindNamedBackup(scope, name, &named).done() &&
         WithIdsOf(named, *cluster.restore).Source() == kube::TextAt(restored, "/source");
}

// Older operators recorded no store, so any store matches then.
bool CameFrom(const Scope& scope, const kube::Json& identity) {
  const api::Restore& restore = *scope.cluster.restore;
  if (!restore.backup_name.empty()) return CameFromName(scope, identity);
  const kube::Json restored = resources::RestoredIn(identity);
  if (kube::TextAt(restored, "/source") != restore.Source()) return false;
  return !restored.contains("store") ||
         (kube::TextAt(restored, "/store") == restore.pods.store.Place() &&
          kube::At<bool>(restored, "/allowStale", false) == restore.allow_stale);
}

Outcome RefuseOtherData(const Scope& scope, const kube::Json& restored) {
  std::string content = "the data of cluster " + scope.cluster_id;
  const std::string name = kube::TextAt(restored, "/backupName");
  if (!name.empty()) {
    content += fmt::format(", which came from the backup {} of an earlier KDBBackup {}",
                           kube::TextAt(restored, "/backup"), name);
  } else if (restored.contains("store")) {
    content +=
        fmt::format(", which another restore took from {}{}", kube::TextAt(restored, "/store"),
                    kube::At<bool>(restored, "/allowStale", false) ? " with allowStale" : "");
  }
  return VolumesInUse(scope, content,
                      scope.IsFounded() ? "To serve that data, remove spec.restore. " : "");
}

bool HasShardClaims(const Scope& scope) {
  const auto claims = scope.store.Of(kube::kVolumeClaim, scope.cluster.ns, scope.cluster.name);
  return std::ranges::any_of(claims, [](const kube::Object& claim) {
    return GroupOfObject(*claim) != 0 && !kube::IsDeleting(*claim);
  });
}

// Completes what the last status says about the restore. `identity` may be null.
void NoteRestored(Scope& scope, const kube::Object& identity) {
  const api::Cluster& cluster = scope.cluster;
  kube::Json& restored = scope.restored;
  if (restored.is_null()) {
    if (!cluster.restore || identity == nullptr) return;
    restored = resources::RestoredIn(*identity);
    if (kube::TextAt(*identity, "/data/restoredBy") != cluster.uid) restored["keptVolumes"] = true;
  }
  if (restored.contains("source")) return;
  // An older operator wrote this status.
  if (cluster.restore) {
    restored.update(cluster.restore->Request());
  } else if (identity != nullptr) {
    restored.update(resources::RestoredIn(*identity));
  }
}

// Bootstrap deletes an identity whose volumes are gone. The restore begins after that.
Outcome OnRecordedCluster(Scope& scope, const kube::Object& mark) {
  const api::Cluster& cluster = scope.cluster;
  const kube::Object identity = ConfigMapNamed(scope, resources::IdentityName(cluster));
  const kube::Json recorded = identity ? resources::RestoredIn(*identity) : kube::Json::object();
  const bool other =
      cluster.restore && (identity ? !CameFrom(scope, *identity) : scope.restored.is_null());
  scope.awaits_restore =
      other || (cluster.restore && cluster.cluster_id.empty() && !scope.IsFounded());
  if (other && (scope.IsFounded() || HasShardClaims(scope))) {
    return RefuseOtherData(scope, recorded);
  }
  if (!scope.awaits_restore) NoteRestored(scope, identity);
  return mark != nullptr && identity != nullptr ? DeleteMark(scope, *mark) : Done();
}

// A Job of an earlier KDBCluster may still run, and could found the cluster at any moment.
Outcome AwaitNoRestorePod(const Scope& scope) {
  for (const kube::Object& pod : BackupObjects(scope, kube::kPod, "restore")) {
    if (!HasEnded(*pod))
      return Wait("WaitingForPods", kube::NameOf(*pod) + " has not ended yet",
                  OnPod(kube::NameOf(*pod)));
  }
  return Done();
}

// The mark is from a restore that the spec does not ask for.
Outcome DropOtherMark(Scope& scope, const kube::Json& mark) {
  Outcome outcome = CheckServersAreEmpty(scope, "a part of the data of an unfinished restore");
  const kube::Object job =
      scope.store.Get(kube::kJob, scope.cluster.ns, resources::RestoreName(scope.cluster));
  if (outcome.done() && job != nullptr && IsOwned(scope.cluster, *job)) {
    outcome = DeleteJob(scope, *job);  // it would go on with the earlier request
  }
  if (outcome.done()) outcome = AwaitNoRestorePod(scope);
  if (outcome.done()) outcome = DeleteMark(scope, mark);
  return outcome.done() ? Wait("Creating", "an earlier restore has left no data", OnServers())
                        : outcome;
}

// Returns true if the KDBBackup of that name counts, and not the backup that the mark has recorded.
// `found` says that the KDBBackup has taken a backup. `job` may be null.
bool OverridesMark(const Scope& scope, const kube::Json& mark, const kube::Object& job,
                   bool found) {
  const api::Cluster& cluster = scope.cluster;
  const bool has_begun = kube::TextAt(mark, "/data/restoredBy") == cluster.uid ||
                         (job != nullptr && IsOwned(cluster, *job));
  // A new KDBCluster asks for the backup that the name stands for now.
  if (!has_begun) {
    return scope.store.Get(kube::kBackup, cluster.ns, cluster.restore->backup_name) != nullptr;
  }
  const bool stopped = job == nullptr || StateOfJob(scope, *job).phase == JobState::Phase::kFailed;
  return found && stopped && CheckServersAreEmpty(scope, "").done();
}

// Completes a restore by name, and sets `named`. `mark` and `job` may be null.
Outcome ResolveName(const Scope& scope, const kube::Object& mark, const kube::Object& job,
                    api::Restore* restore, kube::Json* named) {
  if (restore->backup_name.empty()) return Done();
  const Outcome found = FindNamedBackup(scope, restore->backup_name, named);
  const kube::Json marked = kube::Json::parse(mark ? kube::TextAt(*mark, "/data/namedBackup") : "",
                                              nullptr, /*allow_exceptions=*/false);
  if (kube::TextAt(marked, "/name") == restore->backup_name &&
      !OverridesMark(scope, *mark, job, found.done())) {
    *named = marked;
  }
  return named->is_null() ? found : UseNamedBackup(scope, *named, restore);
}

Outcome StartRestore(Scope& scope, const api::Restore& restore, const kube::Json& named,
                     const resources::Desired& job, bool marked) {
  const api::Cluster& cluster = scope.cluster;
  Outcome outcome = CheckStore(scope, restore.pods.store, "spec.restore.store");
  if (outcome.done()) outcome = AwaitNoRestorePod(scope);
  if (outcome.done() && !marked) {
    outcome = CheckServersAreEmpty(
        scope, "the data of an earlier cluster, which may be newer than any backup",
        fmt::format("To serve that data, {}delete this KDBCluster, keep the PVCs, and create it "
                    "again without spec.restore. ",
                    cluster.delete_data ? "set spec.deletionPolicy to Retain, " : ""));
  }
  if (!outcome.done()) return outcome;
  // The store may not show the identity that the last pass recorded.
  const absl::Status identity =
      scope.api.Get(kube::kConfigMap, cluster.ns, resources::IdentityName(cluster)).status();
  if (identity.ok()) {
    outcome = CheckName(scope, kube::kConfigMap, resources::IdentityName(cluster));
    return outcome.done() ? Wait("Creating", "the cluster's id is being recorded", OnServers())
                          : outcome;
  }
  if (!absl::IsNotFound(identity)) return ApiError(identity);
  if (!marked) outcome = CreateOnce(scope, resources::RestoreMark(cluster, restore, named));
  if (outcome.done()) outcome = CreateOnce(scope, job);
  return outcome.done() ? Wait("Restoring", "the Job is starting",
                               {kube::kJob, resources::RestoreName(cluster)})
                        : outcome;
}

std::string RestoreProgress(const Scope& scope) {
  if (!scope.catalog) return "is bootstrapping the cluster";
  uint64_t bytes = 0;
  if (scope.moves) {
    for (const metapb::GroupUsage& group : scope.moves->groups()) bytes += group.bytes();
  }
  const uint64_t mib = (bytes >> 20) / kProgressStepMiB * kProgressStepMiB;
  return mib == 0 ? "is filling the groups"
                  : fmt::format("is filling the groups, which have {} MiB", mib);
}

// The catalog of this pass may be older than the Job's end. AssignSlots must not act on that one.
Outcome FinishRestore(Scope& scope, const api::Restore& restore, const kube::Json& report) {
  if (!scope.catalog || scope.roster.founding) {
    return Wait("WaitingForPods", "the restore has ended, but meta does not show its slots yet",
                OnServers());
  }
  scope.restored = restore.Request();
  if (!restore.backup_name.empty()) scope.restored["backupName"] = restore.backup_name;
  if (const int64_t time_s = SecondsAt(report, "/time"); time_s != 0) {
    scope.restored.update(
        {{"backup", kube::TextAt(report, "/backup")}, {"time", tls::FormatTime(time_s)}});
  }
  const auto lines = kube::At<std::string>(
      report, "/warnings",
      "the Job did not report whether newer writes were left out: read its log");
  const std::vector<std::string> warnings =
      absl::StrSplit(WithFieldNames(lines, "restore"), '\n', absl::SkipEmpty());
  if (!warnings.empty()) scope.restored["warnings"] = warnings;
  return Done();
}

// The spec may have changed while the Job ran. Jobs of older operators have no annotation.
bool RanOtherRequest(const kube::Json& job, const api::Restore& restore) {
  const std::string request = kube::AnnotationOf(job, resources::kRequestAnnotation);
  return !request.empty() && request != restore.Request().dump();
}

// Growth in steps may be too slow for a restore, and some clouds allow only a few steps a day.
std::string FullDiskAdvice(const Scope& scope) {
  for (const Server& server : scope.servers) {
    if (server.gid == 0 || !server.status) continue;
    if (server.status->trouble_code() != shardpb::StatusReply::DISK_FULL) continue;
    return fmt::format(
        "; the disk of {} is filling up: raise spec.shards.storage.size to twice a "
        "group's share of the backup. If its volume cannot expand, delete this KDBCluster and its "
        "PVCs, and create it with that size",
        server.pod);
  }
  return "";
}

Outcome FollowRestore(Scope& scope, const api::Restore& restore, const kube::Json& job,
                      const kube::Json& wanted) {
  const JobState state = StateOfJob(scope, job);
  const std::string name = kube::NameOf(job);
  const bool owned = IsOwned(scope.cluster, job);
  if (owned && state.phase == JobState::Phase::kSucceeded && !RanOtherRequest(job, restore))
    return FinishRestore(scope, restore, state.report);
  const bool runs = state.phase == JobState::Phase::kRunning;
  if (!owned || (!runs && IsOutdatedJob(job, wanted))) {
    const Outcome outcome = DeleteJob(scope, job);
    return outcome.done() ? Wait("Restoring", "the Job is restarting", {kube::kJob, name})
                          : outcome;
  }
  if (state.phase == JobState::Phase::kFailed) {
    return Fail(
        "RestoreFailed",
        fmt::format("{}{}; to continue, remove the cause and run: kubectl -n {} delete job {}",
                    state.trouble, FullDiskAdvice(scope), scope.cluster.ns, name));
  }
  const std::string trouble = state.trouble.empty() ? "" : "; " + state.trouble;
  if (!runs && state.evictions >= kTooManyEvictions) {
    return Fail("RestoreEvicted",
                fmt::format("{} pods of the Job {} were evicted{}; give it room with "
                            "spec.restore.scratch.size or spec.restore.resources",
                            state.evictions, name, trouble));
  }
  if (runs) {
    return Wait("Restoring",
                fmt::format("the Job {} {}{}{}", name, RestoreProgress(scope), trouble,
                            FullDiskAdvice(scope)),
                {kube::kJob, name, RestoreProgress(scope), kRestoreLimit});
  }
  Outcome store = CheckStore(scope, restore.pods.store, "spec.restore.store");
  if (!store.done()) return store;
  return Wait("WaitingForPods", fmt::format("the Job {} has no running pod{}", name, trouble),
              {kube::kJob, name});
}

}  // namespace

Outcome RestoreData(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  const std::string name = resources::RestoreName(cluster);
  const kube::Object mark = ConfigMapNamed(scope, name);
  scope.restored = kube::PartAt(cluster.status, "/restored");
  if (!scope.cluster_id.empty()) return OnRecordedCluster(scope, mark);
  if (!cluster.restore && mark == nullptr) return Done();
  scope.awaits_restore = true;
  const kube::Object job = scope.store.Get(kube::kJob, cluster.ns, name);
  if (cluster.hibernate) {
    const bool ended = job == nullptr || StateOfJob(scope, *job).Finished();
    if (Outcome outcome = ended ? Done() : DeleteJob(scope, *job); !outcome.done()) return outcome;
    return Fail("RestoreHibernated",
                "the restore has not ended, and cannot continue while spec.hibernate is true");
  }
  if (!cluster.restore) return DropOtherMark(scope, *mark);
  api::Restore restore = *cluster.restore;
  kube::Json named;
  if (Outcome outcome = ResolveName(scope, mark, job, &restore, &named); !outcome.done())
    return outcome;
  if (mark != nullptr && !IsFromSource(*mark, restore)) return DropOtherMark(scope, *mark);
  const resources::Desired wanted = resources::RestoreJob(cluster, restore, scope.roster.chosen);
  return job == nullptr ? StartRestore(scope, restore, named, wanted, mark != nullptr)
                        : FollowRestore(scope, restore, *job, wanted.object);
}

}  // namespace kdb::tasks
