// The pods of meta, of shard groups and of proxies.
#pragma once

#include <cstdint>
#include <string>

#include "operator/api/cluster.h"

namespace kdb::resources {

// The annotation of pods, StatefulSets and the Deployment that has a template's stamp.
inline constexpr char kStampAnnotation[] = "kdb.eraft.io/template";

// Pod templates. gid 0: meta.
kube::Json ServerPods(const api::Cluster& cluster, uint64_t gid);
kube::Json ProxyPods(const api::Cluster& cluster);

// A missing request follows the limit. Memory always has a limit, because the servers size their
// caches by it: a missing one follows the request, but is never below the default.
kube::Json ContainerResources(const kube::Json& users, const char* default_limit);
// The security contexts that the restricted Pod Security Standard asks for.
kube::Json ContainerSecurity();
kube::Json PodSecurity(const api::Platform& platform);

// A checksum of the fields of the spec that shape a component's pods (meta, shard or proxy). It
// must stay the same in all releases, so a field that is not set must not count.
std::string PodChecksum(const api::Cluster& cluster, const std::string& component);
// "STYLE-CHECKSUM". The style changes when a release shapes pods in a new way.
std::string TemplateStamp(const api::Cluster& cluster, const std::string& component);

// `pod` with the fields of `overlay` over its own. Containers and volumes are merged by their
// names; other lists are replaced.
void Overlay(const kube::Json& overlay, kube::Json* pod);

}  // namespace kdb::resources
