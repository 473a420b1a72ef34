// Keeps the objects of spec.backup, and runs KDBBackups. Nothing here touches a server or a store.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "operator/resources/backup.h"
#include "operator/tasks/backups/named_backup.h"
#include "operator/tasks/hibernation.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/ready_status.h"
#include "operator/tasks/tasks.h"
#include "pkg/tls/certificate.h"

namespace kdb::tasks {
namespace {

// A cluster that is being founded or restored has nothing to back up, and neither has a standby.
bool HasData(const Scope& scope) {
  return !scope.cluster_id.empty() && !scope.roster.founding && !scope.awaits_restore &&
         !scope.stands_by;
}

// `create` needs meta, and a leader in each group that has slots. It needs no proxy.
bool CanBeBackedUp(const Scope& scope) {
  if (!scope.catalog) return false;
  return std::ranges::all_of(SlotOwners(*scope.catalog), [&](uint64_t gid) {
    const std::vector<const Server*> group = scope.Group(gid);
    return std::ranges::any_of(group, [](const Server* server) { return server->Leads(); });
  });
}

Outcome CheckBackupCertificate(const Scope& scope) {
  if (!scope.pod_tls.Dials()) return Done();
  const std::string& problem = scope.memory.certificate_source.backup_problem;
  if (!problem.empty()) return Fail("CertificateInvalid", problem);
  if (scope.memory.certificates.files.contains("backup.crt")) return Done();
  return Fail("CertificateInvalid", "there is no certificate for backups: see the condition Ready");
}

Outcome CheckBackupInputs(Scope& scope, const api::Backup& backup) {
  Outcome worst = CheckBackupCertificate(scope);
  KeepWorse(CheckStore(scope, backup.pods.store, "spec.backup.store"), &worst);
  return worst;
}

// Completes spec.backup with the access mode of its PVC. CheckStore reports a missing PVC.
absl::StatusOr<api::Backup> WithAccessMode(const Scope& scope, api::Backup backup) {
  api::BackupStore& store = backup.pods.store;
  if (store.claim.empty()) return backup;
  const auto claim = scope.api.Get(kube::kVolumeClaim, scope.cluster.ns, store.claim);
  if (absl::IsNotFound(claim.status())) return backup;
  if (!claim.ok()) return claim.status();
  const kube::Json& modes = kube::PartAt(*claim, "/spec/accessModes");
  store.reaches_many_nodes = std::find(modes.begin(), modes.end(), "ReadWriteMany") != modes.end();
  return backup;
}

// A Job of an older spec may never get a pod that runs, and keeps its successors from starting.
// `wanted` is null if no Job of this verb may go on.
Outcome DeleteStaleJobs(Scope& scope, const std::string& verb, const kube::Json& wanted) {
  Outcome worst;
  for (const kube::Object& job : BackupObjects(scope, kube::kJob, verb)) {
    const JobState state = StateOfJob(scope, *job);
    const bool stale =
        wanted.is_null() ? !state.Finished()
                         : state.phase == JobState::Phase::kPending && IsOutdatedJob(*job, wanted);
    if (stale) KeepWorse(DeleteJob(scope, *job), &worst);
  }
  return worst;
}

Outcome KeepIf(Scope& scope, bool wanted, const resources::Desired& desired) {
  return wanted ? ApplyAll(scope, {desired})
                : DeleteOwned(scope, desired.kind, kube::NameOf(desired.object));
}

// A CronJob that is resumed starts the run that it missed at once, so it waits for the servers.
Outcome KeepSchedule(Scope& scope, const std::string& verb, resources::Desired cron) {
  const kube::Object present =
      scope.store.Get(kube::kCronJob, scope.cluster.ns, kube::NameOf(cron.object));
  if (present != nullptr && kube::At<bool>(*present, "/spec/suspend", false) &&
      !CanBeBackedUp(scope)) {
    cron.object["spec"]["suspend"] = true;
  }
  Outcome worst = KeepIf(scope, !kube::TextAt(cron.object, "/spec/schedule").empty(), cron);
  const kube::Json job =
      scope.cluster.hibernate ? kube::Json() : kube::PartAt(cron.object, "/spec/jobTemplate");
  KeepWorse(DeleteStaleJobs(scope, verb, job), &worst);
  return worst;
}

Outcome DeleteBackupObjects(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  Outcome worst = DeleteOwned(scope, kube::kCronJob, resources::ScheduleName(cluster));
  KeepWorse(DeleteOwned(scope, kube::kCronJob, resources::VerifyName(cluster)), &worst);
  KeepWorse(DeleteOwned(scope, kube::kDeployment, resources::ArchiveName(cluster)), &worst);
  KeepWorse(DeleteStaleJobs(scope, "create", kube::Json()), &worst);
  return worst;
}

// The status of a KDBBackup. `reason` is Pending, Running, Succeeded or Failed.
struct RequestState {
  std::string reason;
  std::string message;
  kube::Json fields = kube::Json::object();
};

bool IsFinalReason(const std::string& reason) {
  return reason == "Succeeded" || reason == "Failed";
}

RequestState StateOfRequest(const Scope& scope, const kube::Json& job) {
  const JobState state = StateOfJob(scope, job);
  const std::string name = kube::NameOf(job);
  kube::Json fields{{"job", name},
                    {"location", kube::AnnotationOf(job, resources::kLocationAnnotation)}};
  if (state.phase == JobState::Phase::kFailed) return {"Failed", state.trouble, fields};
  if (!state.Finished()) {
    const std::string trouble = state.trouble.empty() ? "" : "; " + state.trouble;
    return {"Running", fmt::format("waiting for the Job {}{}", name, trouble), fields};
  }
  if (const int64_t time_s = SecondsAt(state.report, "/time"); time_s != 0) {
    fields.update({{"backup", kube::TextAt(state.report, "/backup")},
                   {"time", tls::FormatTime(time_s)},
                   {"bytes", kube::At<int64_t>(state.report, "/bytes", 0)},
                   {"uploadedBytes", kube::At<int64_t>(state.report, "/uploaded", 0)}});
  }
  return {"Succeeded",
          fmt::format("the Job {} has taken a new backup, which is in the store", name), fields};
}

RequestState StateInStatus(const kube::Json& request) {
  RequestState state{kube::TextAt(kube::ConditionOf(request, "Ready"), "/reason"), ""};
  for (const auto& field : kube::PartAt(request, "/status").items()) {
    if (field.key() != "conditions" && field.key() != "observedGeneration") {
      state.fields[field.key()] = field.value();
    }
  }
  return state;
}

std::optional<RequestState> RecordedResult(const kube::Json& request) {
  const kube::Json result = RecordedBackup(request);
  if (result.is_null()) return std::nullopt;
  return RequestState{"Succeeded", "the backup of this object was taken earlier", result};
}

Outcome RecordResult(Scope& scope, const kube::Json& request, const RequestState& state) {
  if (state.reason != "Succeeded" || RecordedResult(request)) return Done();
  kube::Json result = state.fields, patch;
  result["name"] = kube::NameOf(request);
  patch["metadata"]["annotations"][resources::kResultAnnotation] = result.dump();
  const absl::Status status =
      scope.api.Patch(kube::kBackup, scope.cluster.ns, kube::NameOf(request), patch).status();
  return status.ok() || absl::IsNotFound(status) ? Done() : ApiError(status);
}

// A Job that was deleted before its end starts again: a second backup does no harm.
RequestState AdvanceRequest(Scope& scope, const kube::Json& request) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.backup) return {"Pending", "the KDBCluster has no spec.backup.store"};
  const absl::StatusOr<api::Backup> backup = WithAccessMode(scope, *cluster.backup);
  if (!backup.ok()) return {"Pending", std::string(backup.status().message())};
  const resources::Desired wanted =
      resources::RequestedBackup(cluster, *backup, scope.cluster_id, request);
  const std::string name = kube::NameOf(wanted.object);
  if (const kube::Object job = scope.store.Get(kube::kJob, cluster.ns, name)) {
    return StateOfRequest(scope, *job);
  }
  if (cluster.hibernate) return {"Pending", "the cluster is hibernated"};
  if (scope.memory.foreign_namespace) return {"Pending", "the volumes are from another namespace"};
  if (scope.stands_by) return {"Pending", "the cluster is a standby"};
  if (!HasData(scope)) return {"Pending", "the cluster is being created"};
  Outcome outcome = CheckBackupInputs(scope, *cluster.backup);
  if (outcome.done() && !CanBeBackedUp(scope)) {
    return {"Pending", "meta or a shard group has no leader"};
  }
  if (outcome.done()) outcome = CreateOnce(scope, wanted);
  return outcome.done() ? StateOfRequest(scope, wanted.object)
                        : RequestState{"Pending", outcome.message};
}

Outcome WriteRequestStatus(Scope& scope, const kube::Json& request, const RequestState& state) {
  return WriteReadyStatus(scope.api, scope.wall_millis, kube::kBackup, request,
                          {state.reason == "Succeeded", state.reason, state.message, state.fields});
}

}  // namespace

// The objects are applied also while an input is missing, so that they start as soon as it comes.
Outcome KeepBackups(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  // Copied volumes have the original's cluster id, and so its place in the store.
  if (!cluster.backup || scope.memory.foreign_namespace) return DeleteBackupObjects(scope);
  if (!HasData(scope)) return Done();
  const absl::StatusOr<api::Backup> completed = WithAccessMode(scope, *cluster.backup);
  if (!completed.ok()) return ApiError(completed.status());
  const api::Backup& backup = *completed;
  const std::string& id = scope.cluster_id;
  Outcome worst = cluster.hibernate ? Done() : CheckBackupInputs(scope, backup);
  KeepWorse(KeepSchedule(scope, "create", resources::BackupSchedule(cluster, backup, id)), &worst);
  KeepWorse(KeepSchedule(scope, "verify", resources::VerifySchedule(cluster, backup, id)), &worst);
  // The archive must get the last writes, so it stops after the proxies.
  if (cluster.hibernate && ServingProxy(scope) != nullptr) return worst;
  KeepWorse(KeepIf(scope, backup.archive, resources::ArchiveDeployment(cluster, backup, id)),
            &worst);
  return worst;
}

Outcome RunRequestedBackups(Scope& scope) {
  Outcome worst;
  std::optional<std::string> unfinished;
  for (const kube::Object& request : scope.ObjectsNamingCluster(kube::kBackup)) {
    // An earlier release, or a call that failed, may have left the result unrecorded.
    if (const RequestState before = StateInStatus(*request); IsFinalReason(before.reason)) {
      KeepWorse(RecordResult(scope, *request, before), &worst);
      continue;
    }
    if (const auto recorded = RecordedResult(*request)) {
      KeepWorse(WriteRequestStatus(scope, *request, *recorded), &worst);
      continue;
    }
    const RequestState state =
        unfinished ? RequestState{"Pending", "waiting for the KDBBackup " + *unfinished}
                   : AdvanceRequest(scope, *request);
    if (!unfinished && !IsFinalReason(state.reason)) unfinished = kube::NameOf(*request);
    KeepWorse(RecordResult(scope, *request, state), &worst);
    KeepWorse(WriteRequestStatus(scope, *request, state), &worst);
  }
  return worst;
}

}  // namespace kdb::tasks
