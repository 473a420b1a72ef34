// A KDBCluster as its spec asks for it (manifests/crd says what each field means).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "operator/kube/api.h"

namespace kdb::api {

using kube::Json;

inline constexpr char kFinalizer[] = "kdb.eraft.io/cluster";
inline constexpr char kGroupLabel[] = "kdb.eraft.io/group";

// A group of servers that keep data: meta, or one of the shard groups.
struct Servers {
  int replicas = 3;
  std::string storage_size;
  std::string storage_class;  // empty: the default one
  Json resources = Json::object();
};

struct Proxies {
  int replicas = 2;
  Json resources = Json::object();
  std::string service_type = "ClusterIP";
  Json service_annotations = Json::object();
};

struct Cluster {
  std::string name;
  std::string ns;
  std::string uid;
  int64_t generation = 0;
  bool deleting = false;
  std::vector<std::string> finalizers;

  std::string image;
  std::string pull_policy;  // empty: Kubernetes's default
  Servers meta;
  int shard_groups = 1;
  bool allow_cross_group = false;
  bool balance_leaders = true;
  Servers shard;  // each of them
  Proxies proxy;
  bool auth = true;
  std::string auth_secret;  // the user's; empty: NAME-auth, which the operator makes
  Json meta_config, kv_config, proxy_config;
  Json pod_labels, pod_annotations, pod_spec;
  bool paused = false;
  bool delete_data = false;  // with the cluster

  std::string cluster_id;  // of the status
  std::string scaling;     // the reason of status.scaling; empty: the status has none
  Json status;

  std::string PasswordSecret() const { return auth_secret.empty() ? name + "-auth" : auth_secret; }
};

// Fields that are missing have the defaults of the CRD. INVALID_ARGUMENT: the object has no name or
// image, or a number of shard groups that the CRD refuses.
absl::StatusOr<Cluster> ParseCluster(const Json& object);

}  // namespace kdb::api
