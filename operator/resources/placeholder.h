// The Job that holds a place for a member's successor, before the member gives up its own place.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "operator/resources/objects.h"
#include "operator/resources/spread.h"

namespace kdb::resources {

// On the Job and its pod: the name of the member's pod.
inline constexpr char kReplacesAnnotation[] = "kdb.eraft.io/replaces";

struct ServerPod {
  uint64_t gid = 0;
  std::string name = {};
};

struct Placeholder {
  ServerPod member = {};
  std::vector<ServerPod> others = {};  // all other servers of the cluster
  Spread spread = {};
  kube::Json claim = {};       // the spec of a PVC that tests the storage; null: an emptyDir
  kube::Json node_terms = {};  // the nodeSelectorTerms of a volume that the member keeps
  bool needs_room = true;      // false: the successor takes the member's CPU and memory
};

// Runs a passive server from the spec's template. The server's container is ready once the server
// has started. No Service or disruption budget of the cluster selects the pod.
Desired PlaceholderJob(const api::Cluster& cluster, const Placeholder& placeholder);

}  // namespace kdb::resources
