// A KDBCluster as its spec asks for it (manifests/crd says what each field means).
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "operator/api/backup.h"
#include "operator/api/import.h"
#include "operator/api/rescue.h"
#include "operator/api/role.h"
#include "operator/api/sharing.h"
#include "operator/api/tls.h"
#include "operator/kube/api.h"

namespace kdb::api {

using kube::Json;

inline constexpr char kFinalizer[] = "kdb.eraft.io/cluster";
inline constexpr char kPasswordKey[] = "password";
inline constexpr char kGroupLabel[] = "kdb.eraft.io/group";
inline constexpr char kArchitectureLabel[] = "kubernetes.io/arch";

// Says whether a group's members must be on different nodes or in different zones.
enum class Placement { kPreferred, kNodes, kZones };

// The user's additions to pods.
struct PodTemplate {
  Json labels = Json::object();
  Json annotations = Json::object();
  Json spec = Json::object();
};

// A group of servers that keep data: meta, or one of the shard groups.
struct Servers {
  int replicas = 3;
  std::string storage_size;
  std::string storage_max_size;  // up to which volumes grow by themselves; empty: they do not
  std::string storage_class;     // empty: the default one
  Json storage_annotations = Json::object();
  Json resources = Json::object();
  PodTemplate pods;
};

struct Proxies {
  int replicas = 2;
  int max_unavailable = 0;  // in a rolling restart
  Json resources = Json::object();
  PodTemplate pods;
  std::string service_type = "ClusterIP";
  Json service_annotations = Json::object();
  int node_port = 0;                     // 0: Kubernetes picks one
  Json service_fields = Json::object();  // these go into the spec of the Service unchanged
};

struct NetworkPolicy {
  std::optional<bool> enabled;  // nothing: as recorded when the cluster was founded
  Json allow_from;              // more peers that may reach the servers
  Json clients_from;            // peers that may reach the proxies; none: everybody
  Json metrics_from;            // peers that may reach the admin port; none: everybody
};

// Facts about the Kubernetes cluster that objects depend on.
struct Platform {
  std::string operator_namespace;
  bool assigns_ids = false;  // it picks the user and group of each pod, as OpenShift does
};

struct Cluster {
  std::string name;
  std::string ns;
  std::string uid;
  std::string created;  // RFC 3339
  std::string resource_version;
  int64_t generation = 0;
  bool deleting = false;
  std::vector<std::string> finalizers;

  std::string image;
  std::string pull_policy;  // empty: Kubernetes's default
  Servers meta;
  int shard_groups = 1;
  bool allow_cross_group = false;
  bool balance_leaders = true;
  std::string leader_zone;  // that shard leaders prefer; empty: none
  Sharing sharing;
  Servers shard;  // each of them
  // By id: the shard groups whose volumes keep a larger size than that. A task sets it.
  std::map<uint64_t, Servers> grown_groups;
  std::string architecture;  // in the nodeSelector of the shard groups; empty: none
  Proxies proxy;
  bool auth = true;
  std::string auth_secret;   // the user's; empty: NAME-auth, which the operator makes
  std::string auth_key;      // of the password in that Secret
  std::string users_secret;  // with a Redis ACL file; empty: none
  bool proxy_admin = true;   // clients may run `shardgroup join|leave|move`
  Json meta_config, kv_config, proxy_config;
  PodTemplate pods;  // for all pods; each component's own go on top
  Json common_labels, common_annotations;
  NetworkPolicy network_policy;
  Tls tls;
  std::optional<Backup> backup;
  std::optional<Restore> restore;
  std::optional<Standby> standby;
  std::optional<Demotion> demotion;
  std::optional<Import> live_import;
  Rescue rescue;
  std::optional<std::chrono::milliseconds> replacement_delay;  // nothing: never replace
  bool move_members = false;                                   // to other volumes or nodes
  Placement placement = Placement::kPreferred;
  bool disruption_budgets = true;
  std::string unhealthy_eviction;  // the policy of the budgets; empty: Kubernetes's default
  bool hibernate = false;
  bool paused = false;
  bool delete_data = false;  // with the cluster

  std::string cluster_id;  // of the status
  std::string scaling;     // the reason of status.scaling; empty: the status has none
  std::map<uint64_t, std::string> architectures;  // of the shard groups, as the status has them
  Json status;

  Platform platform;  // the caller of ParseCluster sets it
  PodTls pod_tls;     // of the pod templates; a task sets it
  // It is a standby and not promoted, or is about to become one. A task corrects it by the catalog.
  bool stands_by = false;

  const Servers& ServersOf(uint64_t gid) const;
  // A shard group cannot change its architecture, so a new group must replace such a group.
  bool HasOtherArchitecture(uint64_t gid) const;
  int ProxiesWanted() const { return hibernate || stands_by ? 0 : proxy.replicas; }
  // The spec names this PVC as a store, so it has backups.
  bool IsStoreClaim(const std::string& claim) const;
  std::string PasswordSecret() const { return auth_secret.empty() ? name + "-auth" : auth_secret; }
};

// Fields that are missing have the defaults of the CRD. INVALID_ARGUMENT: the object has no name or
// image, or a number of shard groups or a delay that the CRD refuses.
absl::StatusOr<Cluster> ParseCluster(const Json& object);

}  // namespace kdb::api
