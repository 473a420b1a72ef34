// spec.backup and spec.restore of a KDBCluster.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "operator/kube/api.h"

namespace kdb::api {

// Where backups lie: in a bucket, or on a claim of the user's. Empty fields are not set.
struct BackupStore {
  std::string url;  // s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or azure://ACCOUNT/CONTAINER/PREFIX
  std::string endpoint;
  std::string region;
  std::string credentials_secret;
  std::string ca_secret;
  std::string service_account;
  std::string claim;
  bool virtual_host = false;
  std::string encryption;
  std::string kms_key;
  bool reaches_many_nodes = false;  // the claim is ReadWriteMany; a task finds that out

  bool IsSet() const { return !url.empty() || !claim.empty(); }
  bool IsGoogle() const { return url.starts_with("gs://"); }
  bool IsAzure() const { return url.starts_with("azure://"); }
  // Tells this store from others. A rule of the CRD builds the same text.
  std::string Place() const {
    if (!claim.empty()) return "claim " + claim;
    return endpoint.empty() ? url : url + " at " + endpoint;
  }
};

// These settings apply to each pod that runs kdb-backup.
struct BackupPods {
  BackupStore store;
  kube::Json resources = kube::Json::object();
  kube::Json pod_template = kube::Json::object();
  std::string scratch_size;  // empty: the node's disk
  std::string scratch_class;
  bool any_architecture = false;  // the log may be replayed on another kind of processor
};

struct Backup {
  BackupPods pods;
  std::string schedule;  // empty: none
  std::string verify_schedule;
  std::string keep;  // empty: nothing is deleted
  bool archive = true;
  std::chrono::seconds max_age{0};
  std::chrono::seconds max_verify_age{0};
};

struct Restore {
  BackupPods pods;
  std::string backup_name;  // of a KDBBackup, which gives the next two fields and maybe the store
  std::string cluster_id;   // empty: the store's only cluster
  std::string backup;       // if this and `time` are empty: the newest point
  std::string time;
  bool allow_stale = false;
  bool allow_mismatch = false;

  // The part of the choice that never changes. A rule of the CRD builds the same text.
  std::string Source() const { return cluster_id + "/" + backup + "/" + time; }
  // All that decides which data is restored, as fields of status.restored. The store can be
  // corrected until the restore has ended, and allowStale until its Job has founded the cluster.
  kube::Json Request() const;
};

// Takes spec.backup, spec.restore or spec.standby.
BackupPods ParseBackupPods(const kube::Json& spec);
// These take the field of the spec, and return nothing if it names no store or KDBBackup.
absl::StatusOr<std::optional<Backup>> ParseBackup(const kube::Json& spec);
std::optional<Restore> ParseRestore(const kube::Json& spec);

}  // namespace kdb::api
