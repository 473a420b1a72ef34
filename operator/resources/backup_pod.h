// Builds the pod of any verb of kdb-backup, and a Job around that pod.
#pragma once

#include <string>
#include <vector>

#include "operator/api/cluster.h"
#include "operator/kube/api.h"

namespace kdb::resources {

inline constexpr char kScratchDir[] = "/scratch";
// A StatefulSet names its claim after this volume, as ClaimName does.
inline constexpr char kReplayerVolume[] = "data";

// One run of kdb-backup.
struct Invocation {
  std::string verb;
  std::vector<std::string> flags;
  std::string role = {};        // empty: it calls no server
  std::string cluster_id = {};  // of the backups; empty: the store's only cluster
  std::string location = {};
  bool skips_default_user = false;
};

kube::Json VerbSelector(const api::Cluster& cluster, const std::string& verb);
kube::Json VerbLabels(const api::Cluster& cluster, const std::string& verb);
kube::Json ScratchClaimSpec(const std::string& size, const std::string& class_name);

kube::Json BackupPod(const api::Cluster& cluster, const api::BackupPods& pods,
                     const Invocation& run);
kube::Json JobTemplate(const api::Cluster& cluster, const api::BackupPods& pods,
                       const Invocation& run);

}  // namespace kdb::resources
