// What the objects of a cluster are called, and where its servers are.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "operator/api/cluster.h"

namespace kdb::resources {

inline constexpr char kInstanceLabel[] = "app.kubernetes.io/instance";
inline constexpr char kComponentLabel[] = "app.kubernetes.io/component";
inline constexpr char kManagerLabel[] = "app.kubernetes.io/managed-by";
inline constexpr char kZoneLabel[] = "topology.kubernetes.io/zone";
inline constexpr char kOperator[] = "kdb-operator";
// The component of all that runs kdb-backup, except the replayer of a standby.
inline constexpr char kBackupComponent[] = "backup";
inline constexpr char kStandbyComponent[] = "standby";
inline constexpr char kPlaceholderComponent[] = "placeholder";

inline constexpr int kMetaPort = 8080;
inline constexpr int kKvPort = 8088;
inline constexpr int kRedisPort = 6379;
inline constexpr int kKvApiPort = 6380;
inline constexpr int kAdminPort = 9080;

// "meta" for gid 0, else "shard".
std::string ComponentOf(uint64_t gid);
// gid 0: meta. The name of the StatefulSet and of its headless Service.
std::string ServersName(const api::Cluster& cluster, uint64_t gid);
std::string PodName(const api::Cluster& cluster, uint64_t gid, int ordinal);
inline std::string ClaimName(const std::string& pod) { return "data-" + pod; }
// The container that runs the server in such a pod.
inline const char* ContainerName(uint64_t gid) { return gid == 0 ? "meta" : "kv"; }
// The headless Service of all kv servers.
std::string ShardsName(const api::Cluster& cluster);
std::string ProxyName(const api::Cluster& cluster);
// The headless Service of the proxies, by which `kdbctl report` finds them.
std::string ProxiesName(const api::Cluster& cluster);
std::string PolicyName(const api::Cluster& cluster);
std::string ClientPolicyName(const api::Cluster& cluster);
// Keeps the cluster's id for as long as its volumes are there.
std::string IdentityName(const api::Cluster& cluster);
// The ConfigMap with the commands that hold the step to a second group.
inline std::string CrossGroupName(const api::Cluster& cluster) {
  return cluster.name + "-cross-group";
}
// The ConfigMap with the attempts to move pods to other nodes.
inline std::string MovesName(const api::Cluster& cluster) { return cluster.name + "-moves"; }
// The Job that holds a place for a member of this group.
inline std::string PlaceholderName(const api::Cluster& cluster, uint64_t gid) {
  return cluster.name + "-placeholder-" + std::to_string(gid);
}
// The Secret with all that a client needs.
inline std::string ConnectionName(const api::Cluster& cluster) {
  return cluster.name + "-connection";
}
// The same for a KDBUser whose password the operator generates.
inline std::string UserSecretName(const api::Cluster& cluster, const kube::Json& user) {
  return cluster.name + "-user-" + kube::NameOf(user);
}
// The Secret with the operator's CA. No pod mounts it.
std::string AuthorityName(const api::Cluster& cluster);
// The Secret with the certificates in use. Each pod mounts only its own.
std::string CertificatesName(const api::Cluster& cluster);

// host:port of a server.
std::string Address(const api::Cluster& cluster, uint64_t gid, int ordinal);
// Returns the addresses of as many servers as the spec asks for.
std::vector<std::string> Addresses(const api::Cluster& cluster, uint64_t gid);
// Reads the ordinal from a pod's name or a server's address. Nothing: it is not one of the group's.
std::optional<int> OrdinalOf(const api::Cluster& cluster, uint64_t gid, std::string_view name);
// host:port behind which all meta servers are.
std::string MetaSeed(const api::Cluster& cluster);
// The same for all kv servers.
std::string KvSeed(const api::Cluster& cluster);

// Such objects are no part of the database: its health, roll-outs and TLS steps leave them out.
inline bool IsOfBackups(const kube::Json& object) {
  const std::string component = kube::LabelOf(object, kComponentLabel);
  return component == kBackupComponent || component == kStandbyComponent;
}
inline bool IsPlaceholder(const kube::Json& object) {
  return kube::LabelOf(object, kComponentLabel) == kPlaceholderComponent;
}

// component: meta, shard, proxy, backup or standby; empty: of the whole cluster.
kube::Json Labels(const api::Cluster& cluster, const std::string& component, uint64_t gid = 0);
// Those labels that never change: a selector cannot.
kube::Json Selector(const api::Cluster& cluster, const std::string& component, uint64_t gid = 0);

}  // namespace kdb::resources
