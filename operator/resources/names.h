// What the objects of a cluster are called, and where its servers are.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "operator/api/cluster.h"

namespace kdb::resources {

inline constexpr int kMetaPort = 8080;
inline constexpr int kKvPort = 8088;
inline constexpr int kRedisPort = 6379;
inline constexpr int kKvApiPort = 6380;
inline constexpr int kAdminPort = 9080;

// gid 0: meta. The name of the StatefulSet and of its headless Service.
std::string ServersName(const api::Cluster& cluster, uint64_t gid);
std::string ProxyName(const api::Cluster& cluster);
// Keeps the cluster's id for as long as its volumes are there.
std::string IdentityName(const api::Cluster& cluster);

// host:port of each server of a group, by ordinal.
std::vector<std::string> Addresses(const api::Cluster& cluster, uint64_t gid);
// host:port behind which all meta servers are.
std::string MetaSeed(const api::Cluster& cluster);

// component: meta, shard or proxy; empty: of the whole cluster.
kube::Json Labels(const api::Cluster& cluster, const std::string& component, uint64_t gid = 0);
// Those labels that never change: a selector cannot.
kube::Json Selector(const api::Cluster& cluster, const std::string& component, uint64_t gid = 0);

}  // namespace kdb::resources
