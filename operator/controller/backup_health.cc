#include "operator/controller/backup_health.h"

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "operator/controller/time_text.h"
#include "operator/resources/backup.h"
#include "operator/tasks/jobs.h"

namespace kdb::controller {
namespace {

// The archive uploads every few seconds, and the status follows it by the minute.
constexpr int64_t kMaxArchiveAgeSeconds = 300;

// The first verification has its time from when the schedule was made.
int64_t VerifyLimit(const tasks::Scope& scope, const api::Backup& backup) {
  const int64_t limit_s = backup.max_verify_age.count();
  const kube::Object schedule =
      scope.store.Get(kube::kCronJob, scope.cluster.ns, resources::VerifyName(scope.cluster));
  if (backup.verify_schedule.empty() || schedule == nullptr) return 0;
  const int64_t since_s = tasks::SecondsAt(*schedule, "/metadata/creationTimestamp");
  return scope.wall_millis / 1000 - since_s > limit_s ? limit_s : 0;
}

std::string NoteOnJob(const tasks::BackupRecord& record) {
  return record.job_trouble.empty() ? "" : "; " + record.job_trouble;
}

// A message has times and no ages, so that it stays the same from pass to pass.
Condition Overdue(const tasks::Scope& scope, const BackupAge& age) {
  const tasks::BackupRecord& record = scope.backups;
  const std::string time = Timestamp(age.time_s * 1000);
  const std::string cause = NoteOnJob(record);
  if (std::string_view(age.of) == "archive") {
    return {"False", "ArchiveBehind",
            fmt::format("the archive {}: {}", age.time_s == 0 ? "is empty" : "ends at " + time,
                        record.archive_trouble.empty()
                            ? "see kubectl logs deployment/" + resources::ArchiveName(scope.cluster)
                            : record.archive_trouble)};
  }
  if (std::string_view(age.of) == "verification") {
    return {"False", "NotVerified",
            "no verification has succeeded within spec.backup.maxVerifyAge" + cause};
  }
  if (age.time_s == 0) return {"False", "NoBackup", "no backup has finished yet" + cause};
  return {"False", "BackupTooOld",
          fmt::format("the newest backup, of {}, is older than spec.backup.maxAge{}", time, cause)};
}

}  // namespace

std::vector<BackupAge> BackupAges(const tasks::Scope& scope) {
  const tasks::BackupRecord& record = scope.backups;
  if (!scope.cluster.backup || scope.cluster.hibernate || record.location.empty()) return {};
  const api::Backup& backup = *scope.cluster.backup;
  std::vector<BackupAge> ages;
  if (backup.archive) ages.push_back({"archive", record.to_s, kMaxArchiveAgeSeconds});
  // An archive without a schedule takes full backups only when it needs them.
  const bool regular = !backup.archive || !backup.schedule.empty();
  ages.push_back({"backup", record.newest_s, regular ? backup.max_age.count() : 0});
  ages.push_back({"verification", record.verified_s, VerifyLimit(scope, backup)});
  return ages;
}

Condition BackupHealthy(const tasks::Scope& scope, const tasks::Outcome& outcome) {
  const tasks::BackupRecord& record = scope.backups;
  if (!scope.cluster.backup) {
    return {"False", kNoStore, "the cluster has no backups: set spec.backup.store"};
  }
  if (outcome.kind == tasks::Outcome::Kind::kFail)
    return {"False", outcome.reason, outcome.message};
  if (scope.cluster.hibernate) return {"Unknown", "Hibernated", "no backups are taken or verified"};
  if (scope.stands_by) return {"Unknown", "Standby", "backups start after the promotion"};
  if (record.location.empty()) return {"False", "Creating", "the cluster is being created"};
  if (!record.blocked_job.empty()) return {"False", "JobBlocked", record.blocked_job};
  if (record.verify_failure.time_s != 0) {
    return {"False", "VerificationFailed", record.verify_failure.message};
  }
  if (record.backup_failure.time_s != 0) {
    return {"False", "BackupFailed", record.backup_failure.message + NoteOnJob(record)};
  }
  for (const BackupAge& age : BackupAges(scope)) {
    const bool overdue = age.time_s == 0 || scope.wall_millis / 1000 - age.time_s > age.limit_s;
    if (age.limit_s != 0 && overdue) return Overdue(scope, age);
  }
  if (!outcome.done()) return {"Unknown", outcome.reason, outcome.message};
  if (!record.prune_trouble.empty()) {
    return {"True", "Recent", "old backups were not deleted: " + record.prune_trouble};
  }
  return {"True", "Recent", "status.backup shows what can be restored"};
}

}  // namespace kdb::controller
