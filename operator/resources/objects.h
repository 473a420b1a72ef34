// All objects of a cluster, as pure functions of its spec.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "operator/api/cluster.h"

namespace kdb::resources {

struct Desired {
  kube::Kind kind;
  kube::Json object;
};

// These follow the spec and are deleted with the cluster. Each list is in the order of creation.
// No object depends on the number of shard groups, so scaling restarts no pod.
std::vector<Desired> SettingsObjects(const api::Cluster& cluster);              // of meta and kv
std::vector<Desired> ServerObjects(const api::Cluster& cluster, uint64_t gid);  // gid 0: meta
std::vector<Desired> ProxyObjects(const api::Cluster& cluster);

// Made once, never changed, and kept with the volumes.
kube::Json PasswordSecret(const api::Cluster& cluster, const std::string& password);
kube::Json Identity(const api::Cluster& cluster, const std::string& cluster_id);

}  // namespace kdb::resources
