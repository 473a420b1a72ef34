#include "operator/tasks/backups/backup_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string_view>
#include <utility>

#include "operator/resources/backup.h"
#include "operator/resources/metrics_text.h"
#include "operator/tasks/diagnosis.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/tasks.h"
#include "pkg/tls/certificate.h"

namespace kdb::tasks {
namespace {

// The archive moves the window's end every few seconds, and the status follows in such steps.
constexpr int64_t kWindowStepSeconds = 60;
constexpr int64_t kJobStartSeconds = 300;
constexpr double kLargestSample = 1e11;  // as a time, it still has a year of four digits

BackupRecord::Failure FailureAt(const kube::Json& failure) {
  return {SecondsAt(failure, "/time"), kube::TextAt(failure, "/message")};
}

BackupRecord RecordIn(const kube::Json& status, const std::string& location) {
  if (kube::TextAt(status, "/location") != location) return {.location = location};
  return {.location = location,
          .from_s = SecondsAt(status, "/restorableFrom"),
          .to_s = SecondsAt(status, "/restorableTo"),
          .newest_s = SecondsAt(status, "/newest"),
          .verified_s = SecondsAt(status, "/verified"),
          .backup_failure = FailureAt(kube::PartAt(status, "/backupFailure")),
          .verify_failure = FailureAt(kube::PartAt(status, "/verifyFailure"))};
}

// Without its pod's report, a backup is at least as new as its Job.
void NoteBackup(const kube::Json& job, const kube::Json& report, BackupRecord* record) {
  const int64_t time_s =
      std::max(SecondsAt(report, "/time"), SecondsAt(job, "/metadata/creationTimestamp"));
  if (time_s >= record->newest_s) {
    record->prune_trouble = WithFieldNames(kube::TextAt(report, "/pruneError"), "create");
  }
  record->newest_s = std::max(record->newest_s, time_s);
  const int64_t from_s = SecondsAt(report, "/from"), to_s = SecondsAt(report, "/to");
  if (from_s == 0 || to_s <= record->to_s) return;
  record->from_s = from_s;
  record->to_s = to_s;
}

void NoteJob(const Scope& scope, const kube::Json& job, BackupRecord* record) {
  const bool verifies = kube::LabelOf(job, resources::kVerbLabel) == "verify";
  const JobState state = StateOfJob(scope, job);
  BackupRecord::Failure& failure = verifies ? record->verify_failure : record->backup_failure;
  if (state.phase == JobState::Phase::kFailed) {
    if (state.finished_s > failure.time_s) failure = {state.finished_s, state.trouble};
  } else if (state.phase != JobState::Phase::kSucceeded) {
    if (!state.trouble.empty()) record->job_trouble = state.trouble;
    const int64_t age_s = scope.wall_millis / 1000 - SecondsAt(job, "/metadata/creationTimestamp");
    if (state.phase == JobState::Phase::kPending && age_s >= kJobStartSeconds) {
      const std::string name = kube::NameOf(job);
      const std::string cause =
          state.trouble.empty() ? Diagnose(scope, {kube::kJob, name}) : state.trouble;
      record->blocked_job =
          fmt::format("the Job {} has no running pod{}", name, cause.empty() ? "" : "; " + cause);
    } else if (age_s >= kJobStartSeconds && !verifies) {
      // No other backup begins until it has ended, and its deadline may be a day away.
      record->job_trouble =
          fmt::format("{}{}the Job {} still runs: if it hangs, delete it", state.trouble,
                      state.trouble.empty() ? "" : "; ", kube::NameOf(job));
    }
  } else if (verifies) {
    record->verified_s = std::max(record->verified_s, state.finished_s);
  } else {
    NoteBackup(job, state.report, record);
  }
}

// Returns 0 if the metric is missing or has no usable value.
double SampleIn(std::string_view metrics, const std::string& suffix) {
  const std::string name = fmt::format("kdb_backup_{}", suffix);
  return resources::SampleOf(metrics, name, kLargestSample).value_or(0);
}

void NoteArchive(std::string_view metrics, BackupRecord* record) {
  const auto sample = [&](const char* name) {
    return static_cast<int64_t>(SampleIn(metrics, name));
  };
  record->archive_gaps = sample("archive_gaps_total");
  record->newest_s = std::max(record->newest_s, sample("newest_timestamp_seconds"));
  const auto from_s =
      static_cast<int64_t>(std::ceil(SampleIn(metrics, "window_start_timestamp_seconds")));
  const int64_t end_s = sample("window_end_timestamp_seconds");
  if (from_s == 0 || end_s < from_s) return;
  // A Job may have reported a later second of this step, or a newer backup.
  const int64_t known_s = std::min(record->to_s, end_s);
  record->from_s = from_s;
  record->to_s = std::max({from_s, known_s, end_s - end_s % kWindowStepSeconds});
}

void AskArchive(Scope& scope, BackupRecord* record) {
  record->archive_trouble = "it has no running pod";
  const kube::Object archive =
      scope.store.Get(kube::kDeployment, scope.cluster.ns, resources::ArchiveName(scope.cluster));
  if (archive != nullptr) {
    const std::string refusal =
        kube::TextAt(kube::ConditionOf(*archive, "ReplicaFailure"), "/message");
    if (!refusal.empty()) record->archive_trouble = refusal;
  }
  for (const kube::Object& pod : BackupObjects(scope, kube::kPod, "archive")) {
    if (kube::AnnotationOf(*pod, resources::kLocationAnnotation) != record->location) continue;
    if (const auto problem = ProblemOf(*pod)) {
      record->archive_trouble = WithFieldNames(problem->message, "archive");
    }
    if (kube::IsDeleting(*pod) || !ContainerRuns(*pod, resources::kBackupContainer)) continue;
    const absl::StatusOr<std::string> metrics = scope.database.Metrics(AdminAddress(*pod));
    // The error's text has a duration, which would change the status in every pass.
    record->archive_trouble = metrics.ok() ? "" : kube::NameOf(*pod) + " does not answer";
    if (metrics.ok()) NoteArchive(*metrics, record);
    return;
  }
}

}  // namespace

Outcome ReadBackups(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.backup || cluster.deleting || scope.cluster_id.empty() || scope.stands_by)
    return Done();
  BackupRecord record = RecordIn(kube::PartAt(cluster.status, "/backup"),
                                 resources::BackupLocation(*cluster.backup, scope.cluster_id));
  for (const kube::Object& job : scope.store.Of(kube::kJob, cluster.ns, cluster.name)) {
    if (kube::AnnotationOf(*job, resources::kLocationAnnotation) != record.location) continue;
    NoteJob(scope, *job, &record);
  }
  if (cluster.backup->archive && !cluster.hibernate) AskArchive(scope, &record);
  if (record.backup_failure.time_s <= record.newest_s) record.backup_failure = {};
  if (record.verify_failure.time_s <= record.verified_s ||
      cluster.backup->verify_schedule.empty()) {
    record.verify_failure = {};
  }
  scope.backups = std::move(record);
  return Done();
}

kube::Json BackupStatus(const BackupRecord& record) {
  kube::Json status;
  if (record.location.empty()) return status;
  status["location"] = record.location;
  const auto set_time = [&](const char* field, int64_t time_s) {
    if (time_s != 0) status[field] = tls::FormatTime(time_s);
  };
  const auto set_failure = [&](const char* field, const BackupRecord::Failure& failure) {
    if (failure.time_s == 0) return;
    status[field] = {{"time", tls::FormatTime(failure.time_s)}, {"message", failure.message}};
  };
  set_time("restorableFrom", record.from_s);
  set_time("restorableTo", record.to_s);
  set_time("newest", record.newest_s);
  set_time("verified", record.verified_s);
  set_failure("backupFailure", record.backup_failure);
  set_failure("verifyFailure", record.verify_failure);
  return status;
}

}  // namespace kdb::tasks
