#include "operator/resources/backup.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "operator/resources/backup_pod.h"
#include "operator/resources/job_parts.h"
#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/resources/quantity.h"
#include "operator/resources/tls.h"
#include "pkg/base/crc32c.h"

namespace kdb::resources {
namespace {

using kube::Json;

constexpr int kImportRetries = 6;
constexpr char kImportStepDir[] = "/etc/eraftkdb-import";
constexpr std::chrono::seconds kShortestDeadline{3600};

// The replayer has a copy of each group, and needs as much spare room as the members do.
std::string ReplayerVolumeSize(const api::Cluster& cluster, const api::BackupPods& pods) {
  if (!pods.scratch_size.empty()) return pods.scratch_size;
  const uint64_t member_mib = ParseQuantity(cluster.shard.storage_size).value_or(0) >> 20;
  return fmt::format("{}Mi", member_mib * cluster.shard_groups);
}

// A Job that hangs would keep all later ones from starting.
Json WithDeadline(Json job, std::chrono::seconds max_age) {
  job["spec"]["activeDeadlineSeconds"] = std::max(max_age, kShortestDeadline).count();
  return job;
}

std::vector<std::string> WithKeep(const api::Backup& backup, std::vector<std::string> flags) {
  if (!backup.keep.empty()) flags.insert(flags.begin(), "--keep=" + backup.keep);
  return flags;
}

// A restore and a replayer bootstrap meta, and join these groups. `source` is the archive's
// cluster.
Invocation OnNewServers(const api::Cluster& cluster, const std::string& verb,
                        const std::string& source, const std::set<uint64_t>& gids) {
  const auto servers = [&](uint64_t gid) {
    return fmt::format("{}", fmt::join(Addresses(cluster, gid), ","));
  };
  Invocation run{
      .verb = verb, .flags = {"--meta=" + servers(0)}, .role = "admin", .cluster_id = source};
  for (const uint64_t gid : gids) {
    run.flags.push_back(fmt::format("--group={}={}", gid, servers(gid)));
  }
  return run;
}

Json CreateTemplate(const api::Cluster& cluster, const api::Backup& backup,
                    const std::string& cluster_id) {
  const Invocation run{.verb = "create",
                       .flags = WithKeep(backup, {}),
                       .role = api::kBackupRole,
                       .cluster_id = cluster_id,
                       .location = BackupLocation(backup, cluster_id)};
  return WithDeadline(JobTemplate(cluster, backup.pods, run), backup.max_age);
}

Desired Scheduled(const api::Cluster& cluster, const std::string& name, const std::string& schedule,
                  const Json& job) {
  return Owned(kube::kCronJob, cluster, name, job["metadata"]["labels"],
               {{"spec",
                 {{"schedule", schedule},
                  {"timeZone", "Etc/UTC"},
                  {"suspend", cluster.hibernate},
                  {"concurrencyPolicy", "Forbid"},
                  {"successfulJobsHistoryLimit", 1},
                  {"failedJobsHistoryLimit", 1},
                  {"jobTemplate", job}}}});
}

void AddPassword(const char* variable, const std::string& secret, const std::string& key,
                 Json* spec) {
  if (secret.empty()) return;
  const Json source{{"secretKeyRef", {{"name", secret}, {"key", key}}}};
  (*spec)["containers"][0]["env"].push_back({{"name", variable}, {"valueFrom", source}});
}

// Mounts one key of a Secret, and gives its path to the flag.
void AddSecretFile(const std::string& name, const char* flag, const std::string& secret,
                   const char* key, Json* spec) {
  if (secret.empty()) return;
  const std::string dir = "/etc/eraftkdb-" + name;
  const Json file{{"key", key}, {"path", key}};
  AddVolume("kdb-" + name, dir.c_str(), true,
            {{"secret", {{"secretName", secret}, {"items", Json::array({file})}}}}, spec);
  (*spec)["containers"][0]["args"].push_back(fmt::format("{}={}/{}", flag, dir, key));
}

void AddSourceLogin(const api::Import& spec, Json* pod) {
  AddVariable("KDB_FROM_USER", spec.user, pod);
  AddPassword("KDB_FROM_PASSWORD", spec.password_secret, spec.password_key, pod);
  AddSecretFile("source-ca", "--from-cacert", spec.ca_secret, "ca.crt", pod);
  AddSecretFile("source-cert", "--from-cert", spec.source_certificate_secret, "tls.crt", pod);
  AddSecretFile("source-key", "--from-key", spec.source_certificate_secret, "tls.key", pod);
}

void AddTargetLogin(const api::Cluster& cluster, const api::Import& spec,
                    const ImportTarget& target, Json* pod) {
  const std::string connection = ConnectionName(cluster);
  AddPassword("KDB_PASSWORD", target.password_secret, target.password_key, pod);
  if (!target.tls) return;
  (*pod)["containers"][0]["args"].push_back("--tls");
  if (target.has_ca) AddSecretFile("target-ca", "--cacert", connection, "ca.crt", pod);
  AddSecretFile("target-cert", "--cert", spec.target_certificate_secret, "tls.crt", pod);
  AddSecretFile("target-key", "--key", spec.target_certificate_secret, "tls.key", pod);
}

Desired OwnedImportJob(const api::Cluster& cluster, const std::string& request, Json job) {
  const Json& pod = job["spec"]["template"];
  job["metadata"]["annotations"][kJobStampAnnotation] = fmt::format("{:08x}", Crc32c(pod.dump()));
  job["metadata"]["annotations"][kRequestAnnotation] = request;
  // A failed Job must stay, or the operator would start it again unasked.
  job["spec"].erase("ttlSecondsAfterFinished");
  job["spec"]["backoffLimit"] = kImportRetries;
  // These need a person: the data differs, the import cannot resume, or the source got a late
  // write.
  const Json codes{{"containerName", kBackupContainer}, {"operator", "In"}, {"values", {2, 3, 4}}};
  Json& rules = job["spec"]["podFailurePolicy"]["rules"];
  rules.insert(rules.begin(), Json{{"action", "FailJob"}, {"onExitCodes", codes}});
  return Owned(kube::kJob, cluster, ImportName(cluster), Json::object(), job);
}

}  // namespace

std::string BackupLocation(const api::Backup& backup, const std::string& cluster_id) {
  const api::BackupStore& store = backup.pods.store;
  if (!store.claim.empty()) return fmt::format("{} on the claim {}", cluster_id, store.claim);
  return fmt::format("{} in {}{}{}", cluster_id, store.url, store.endpoint.empty() ? "" : " at ",
                     store.endpoint);
}

Desired BackupSchedule(const api::Cluster& cluster, const api::Backup& backup,
                       const std::string& cluster_id) {
  return Scheduled(cluster, ScheduleName(cluster), backup.schedule,
                   CreateTemplate(cluster, backup, cluster_id));
}

Desired VerifySchedule(const api::Cluster& cluster, const api::Backup& backup,
                       const std::string& cluster_id) {
  const Invocation run{.verb = "verify",
                       .flags = {"--deep"},
                       .cluster_id = cluster_id,
                       .location = BackupLocation(backup, cluster_id)};
  return Scheduled(cluster, VerifyName(cluster), backup.verify_schedule,
                   WithDeadline(JobTemplate(cluster, backup.pods, run), backup.max_verify_age));
}

// Only one process may write the archive, so the old pod ends before the new one starts.
Desired ArchiveDeployment(const api::Cluster& cluster, const api::Backup& backup,
                          const std::string& cluster_id) {
  const Invocation run{.verb = "archive",
                       .flags = WithKeep(backup, {fmt::format("--http=:{}", kAdminPort)}),
                       .role = api::kBackupRole,
                       .cluster_id = cluster_id,
                       .location = BackupLocation(backup, cluster_id)};
  return Owned(kube::kDeployment, cluster, ArchiveName(cluster), VerbLabels(cluster, run.verb),
               {{"spec",
                 {{"replicas", cluster.hibernate ? 0 : 1},
                  {"revisionHistoryLimit", 1},
                  {"strategy", {{"type", "Recreate"}}},
                  {"selector", {{"matchLabels", VerbSelector(cluster, run.verb)}}},
                  {"template", BackupPod(cluster, backup.pods, run)}}}});
}

// The name of a KDBBackup may be too long for a Job, and may be used again.
Desired RequestedBackup(const api::Cluster& cluster, const api::Backup& backup,
                        const std::string& cluster_id, const Json& request) {
  const std::string uid = kube::UidOf(request);
  Desired job = Owned(kube::kJob, cluster, fmt::format("{}-once-{:08x}", cluster.name, Crc32c(uid)),
                      Json::object(), CreateTemplate(cluster, backup, cluster_id));
  const Json owner{{"apiVersion", kube::kBackup.version},
                   {"kind", kube::kBackup.name},
                   {"name", kube::NameOf(request)},
                   {"uid", uid},
                   {"controller", true}};
  job.object["metadata"]["ownerReferences"] = Json::array({owner});
  return job;
}

Desired RestoreJob(const api::Cluster& cluster, const api::Restore& restore,
                   const std::set<uint64_t>& gids) {
  Invocation run = OnNewServers(cluster, "restore", restore.cluster_id, gids);
  // Without a password, the old rules of `default` may be all that protects the data.
  run.skips_default_user = cluster.auth;
  if (!restore.backup.empty()) run.flags.push_back("--backup=" + restore.backup);
  if (!restore.time.empty()) run.flags.push_back("--at=" + restore.time);
  if (restore.allow_stale) run.flags.emplace_back("--allow-stale");
  if (restore.allow_mismatch) run.flags.emplace_back("--allow-mismatch");
  Json job = JobTemplate(cluster, restore.pods, run);
  job["metadata"]["annotations"][kRequestAnnotation] = restore.Request().dump();
  return Owned(kube::kJob, cluster, RestoreName(cluster), Json::object(), job);
}

Desired RestoreMark(const api::Cluster& cluster, const api::Restore& restore, const Json& named) {
  Json mark = Kept(kube::kConfigMap, cluster, RestoreName(cluster), Labels(cluster, ""));
  mark["data"]["restoredFrom"] = restore.Source();
  if (restore.allow_stale) mark["data"]["allowStale"] = "true";
  if (!named.is_null()) {
    mark["data"].update({{"namedBackup", named.dump()}, {"restoredBy", cluster.uid}});
  }
  return {kube::kConfigMap, std::move(mark)};
}

// A StatefulSet keeps the volume across restarts, and runs one pod at a time.
Desired ReplayerSet(const api::Cluster& cluster, const api::Standby& standby,
                    const std::set<uint64_t>& gids) {
  Invocation run = OnNewServers(cluster, kStandbyVerb, standby.primary, gids);
  run.flags.push_back(fmt::format("--scratch={}", kScratchDir));
  run.flags.push_back(fmt::format("--http=:{}", kAdminPort));
  if (!standby.fence_store.empty()) run.flags.push_back("--fence-store=" + standby.fence_store);
  if (!standby.fence_region.empty()) {
    run.flags.push_back("--fence-s3-region=" + standby.fence_region);
  }
  Json pod = BackupPod(cluster, standby.pods, run);
  const std::string stamp = fmt::format("{:08x}", Crc32c(pod.dump()));
  pod["metadata"]["annotations"][kJobStampAnnotation] = stamp;
  const Json labels = VerbLabels(cluster, run.verb);
  Json claim = Kept(kube::kVolumeClaim, cluster, kReplayerVolume, labels);
  claim["metadata"].erase("namespace");
  claim["spec"] =
      ScratchClaimSpec(ReplayerVolumeSize(cluster, standby.pods), standby.pods.scratch_class);
  return Owned(kube::kStatefulSet, cluster, StandbyName(cluster), labels,
               {{"spec",
                 {{"serviceName", StandbyName(cluster)},
                  {"replicas", cluster.hibernate ? 0 : 1},
                  {"podManagementPolicy", "Parallel"},
                  {"updateStrategy", {{"type", "OnDelete"}}},
                  {"selector", {{"matchLabels", VerbSelector(cluster, run.verb)}}},
                  {"template", std::move(pod)},
                  {"volumeClaimTemplates", Json::array({claim})}}}});
}

Desired RescueJob(const api::Cluster& cluster, const std::string& cluster_id,
                  const std::set<uint64_t>& targets, const std::string& whole_until) {
  const api::Rescue& rescue = cluster.rescue;
  Invocation run{.verb = "rescue",
                 .flags = {fmt::format("{}", fmt::join(rescue.groups, ",")),
                           "--meta=" + MetaSeed(cluster), "--accept-data-loss"},
                 .role = "admin",
                 .cluster_id = cluster_id};
  for (const uint64_t gid : targets) {
    run.flags.push_back(fmt::format("--to={}={}", gid, fmt::join(Addresses(cluster, gid), ",")));
  }
  if (rescue.accept_empty) run.flags.emplace_back("--empty");
  if (rescue.choose_again) run.flags.emplace_back("--choose-again");
  const Json request{{"groups", rescue.groups},
                     {"token", rescue.token},
                     {"acceptEmptySlots", rescue.accept_empty},
                     {"chooseAgain", rescue.choose_again}};
  Json job = JobTemplate(cluster, rescue.pods, run);
  // It is no part of the stamp: it changes when a member restarts.
  AddVariable("KDB_WHOLE_UNTIL", whole_until, &job["spec"]["template"]["spec"]);
  job["metadata"]["annotations"][kRequestAnnotation] = request.dump();
  return Owned(kube::kJob, cluster, RescueName(cluster), Json::object(), job);
}

std::set<uint64_t> GroupsOfRescueJob(const Json& job) {
  const Json request =
      Json::parse(kube::AnnotationOf(job, kRequestAnnotation), nullptr, /*allow_exceptions=*/false);
  std::set<uint64_t> gids;
  for (const Json& gid : kube::PartAt(request, "/groups")) {
    gids.insert(kube::At<uint64_t>(gid, "", 0));
  }
  return gids;
}

std::string ImportRequest(const api::Import& spec) {
  return spec.databases.empty() ? spec.from : fmt::format("{} --db={}", spec.from, spec.databases);
}

Desired ImportJob(const api::Cluster& cluster, const api::Import& spec,
                  const ImportTarget& target) {
  Invocation run{.verb = "import",
                 .flags = {"--from=" + spec.from, "--follow",
                           fmt::format("--to={}:{}", target.host, kRedisPort),
                           fmt::format("--http=:{}", kAdminPort),
                           fmt::format("--control={}/step", kImportStepDir)}};
  if (!spec.max_spool.empty()) {
    run.flags.push_back(fmt::format("--max-spool={}", ParseQuantity(spec.max_spool).value_or(0)));
  }
  if (!spec.databases.empty()) run.flags.push_back("--db=" + spec.databases);
  if (spec.skip) run.flags.emplace_back("--skip");
  if (spec.restart) run.flags.emplace_back("--restart");
  Json job = JobTemplate(cluster, spec.pods, run);
  Json& pod = job["spec"]["template"];
  AddSourceLogin(spec, &pod["spec"]);
  AddTargetLogin(cluster, spec, target, &pod["spec"]);
  Json step{{"path", "step"}};
  step["fieldRef"]["fieldPath"] = fmt::format("metadata.annotations['{}']", kImportStepAnnotation);
  AddVolume("kdb-import", kImportStepDir, true, {{"downwardAPI", {{"items", Json::array({step})}}}},
            &pod["spec"]);
  return OwnedImportJob(cluster, ImportRequest(spec), std::move(job));
}

std::string AbandonRequest(const api::Import& spec) { return ImportRequest(spec) + " --abandon"; }

Desired AbandonJob(const api::Cluster& cluster, const api::Import& spec,
                   const ImportTarget& target) {
  Invocation run{.verb = "import",
                 .flags = {"--abandon", fmt::format("--to={}:{}", target.host, kRedisPort)}};
  if (!spec.databases.empty()) run.flags.push_back("--db=" + spec.databases);
  api::BackupPods pods = spec.pods;
  pods.scratch_size.clear();
  Json job = JobTemplate(cluster, pods, run);
  Json& pod = job["spec"]["template"]["spec"];
  pod["containers"][0]["args"].erase(1);  // --report needs --follow
  AddTargetLogin(cluster, spec, target, &pod);
  return OwnedImportJob(cluster, AbandonRequest(spec), std::move(job));
}

}  // namespace kdb::resources
