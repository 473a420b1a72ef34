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
std::vector<Desired> ServerObjects(const api::Cluster& cluster, uint64_t gid, int pods);  // 0: meta
std::vector<Desired> ProxyObjects(const api::Cluster& cluster);
// Admits only the cluster's own pods and the operator to meta and the shard groups.
Desired NetworkPolicy(const api::Cluster& cluster);
// Admits only the peers of `clientsFrom` to the client ports of the proxies.
Desired ClientPolicy(const api::Cluster& cluster);
// Tells applications how to connect. An empty password: they need none.
Desired ConnectionSecret(const api::Cluster& cluster, const std::string& password);

// These are made once and kept with the volumes. Only their metadata changes.
kube::Json PasswordSecret(const api::Cluster& cluster, const std::string& password);
// `closed`: the cluster has a NetworkPolicy unless its spec says otherwise.
kube::Json Identity(const api::Cluster& cluster, const std::string& cluster_id, bool closed);
bool IsClosedByDefault(const kube::Json& identity);
// The labels and annotations for an existing claim, password or identity.
Desired KeptMetadata(const api::Cluster& cluster, const kube::Kind& kind, const kube::Json& object);

}  // namespace kdb::resources
