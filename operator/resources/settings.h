// The servers' settings files, as ConfigMaps.
#pragma once

#include <string>

#include "operator/api/cluster.h"

namespace kdb::resources {

inline constexpr char kSettingsFile[] = "settings.yaml";

// Memory limit of a server whose resources name none.
inline constexpr char kDefaultMemory[] = "512Mi";

// What the servers of a component (meta, shard, proxy) are told: caches that fit into their memory
// limit, then the user's own settings.
kube::Json Settings(const api::Cluster& cluster, const std::string& component);

// Changes when the spec changes the settings. It leaves out the memory that the operator reserves
// for large commands, because a new operator must restart no pod.
std::string SettingsChecksum(const api::Cluster& cluster, const std::string& component);

}  // namespace kdb::resources
