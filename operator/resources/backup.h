// The objects that run kdb-backup, as pure functions of the spec.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "operator/api/backup.h"
#include "operator/api/cluster.h"
#include "operator/resources/objects.h"

namespace kdb::resources {

// The label of Jobs and pods that has the verb of kdb-backup, such as create or restore.
inline constexpr char kVerbLabel[] = "kdb.eraft.io/verb";
// The annotation of Jobs and pods that has their BackupLocation.
inline constexpr char kLocationAnnotation[] = "kdb.eraft.io/location";
// The annotation of Jobs that has a checksum of their pod template.
inline constexpr char kJobStampAnnotation[] = "kdb.eraft.io/job-template";
// The annotation of the Job of a restore, rescue or import that says what it was asked to do.
inline constexpr char kRequestAnnotation[] = "kdb.eraft.io/request";
// The annotation of a KDBBackup that has its result. Copies of the object lack its status.
inline constexpr char kResultAnnotation[] = "kdb.eraft.io/result";
// The annotation of an import's pod that kdb-backup reads as the word that a person would type.
inline constexpr char kImportStepAnnotation[] = "kdb.eraft.io/import-step";
inline constexpr char kBackupContainer[] = "backup";
inline constexpr char kStandbyVerb[] = "standby";

// A cluster's name has at most 40 characters, and a CronJob's may have 52.
inline std::string ScheduleName(const api::Cluster& cluster) { return cluster.name + "-backup"; }
inline std::string VerifyName(const api::Cluster& cluster) { return cluster.name + "-verify"; }
inline std::string ArchiveName(const api::Cluster& cluster) { return cluster.name + "-archive"; }
// The Job, and the ConfigMap that marks the volumes as half restored.
inline std::string RestoreName(const api::Cluster& cluster) { return cluster.name + "-restore"; }
// The StatefulSet of a standby's replayer, and its pod.
inline std::string StandbyName(const api::Cluster& cluster) { return cluster.name + "-standby"; }
inline std::string ReplayerPodName(const api::Cluster& cluster) {
  return StandbyName(cluster) + "-0";
}
inline std::string RescueName(const api::Cluster& cluster) { return cluster.name + "-rescue"; }
inline std::string ImportName(const api::Cluster& cluster) { return cluster.name + "-import"; }

// Where the backups of the cluster with this id lie. Results from another location say nothing
// about them.
std::string BackupLocation(const api::Backup& backup, const std::string& cluster_id);
// Returns the cluster's id in such a location.
inline std::string ClusterOfLocation(const std::string& location) {
  return location.substr(0, location.find(' '));
}

// `backup` is the cluster's, and `cluster_id` its recorded id.
Desired BackupSchedule(const api::Cluster& cluster, const api::Backup& backup,
                       const std::string& cluster_id);
Desired VerifySchedule(const api::Cluster& cluster, const api::Backup& backup,
                       const std::string& cluster_id);
Desired ArchiveDeployment(const api::Cluster& cluster, const api::Backup& backup,
                          const std::string& cluster_id);
// The Job of a KDBBackup, which owns it.
Desired RequestedBackup(const api::Cluster& cluster, const api::Backup& backup,
                        const std::string& cluster_id, const kube::Json& request);

// Fills the shard groups with these ids.
Desired RestoreJob(const api::Cluster& cluster, const api::Restore& restore,
                   const std::set<uint64_t>& gids);
// It is kept with the volumes. `named` is what the restore's KDBBackup says, or null.
Desired RestoreMark(const api::Cluster& cluster, const api::Restore& restore,
                    const kube::Json& named);

// Makes the shard groups with these ids a standby. Its pod does not depend on `standby.promotion`.
Desired ReplayerSet(const api::Cluster& cluster, const api::Standby& standby,
                    const std::set<uint64_t>& gids);

// Rescues the groups of spec.rescue into the groups `targets`. `whole_until` is the value of the
// flag of that name.
Desired RescueJob(const api::Cluster& cluster, const std::string& cluster_id,
                  const std::set<uint64_t>& targets, const std::string& whole_until = "");
// Returns the lost groups that such a Job was made for.
std::set<uint64_t> GroupsOfRescueJob(const kube::Json& job);

// How an import reaches the proxies.
struct ImportTarget {
  std::string host;
  bool tls = false;
  bool has_ca = false;               // in the Secret of the connection
  std::string password_secret = {};  // of the user `default`; empty: it needs no password
  std::string password_key = {};
};
// Returns the kRequestAnnotation of that import's Job.
std::string ImportRequest(const api::Import& spec);
// The Job does not depend on `spec.step`.
Desired ImportJob(const api::Cluster& cluster, const api::Import& spec, const ImportTarget& target);
// The Job that deletes the data of that import, if the import is unfinished. It has the import's
// name, so the two Jobs never exist together.
std::string AbandonRequest(const api::Import& spec);
Desired AbandonJob(const api::Cluster& cluster, const api::Import& spec,
                   const ImportTarget& target);

}  // namespace kdb::resources
