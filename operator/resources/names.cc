#include "operator/resources/names.h"

#include <fmt/format.h>

namespace kdb::resources {

using kube::Json;

std::string ServersName(const api::Cluster& cluster, uint64_t gid) {
  return gid == 0 ? cluster.name + "-meta" : fmt::format("{}-shard-{}", cluster.name, gid);
}
std::string ProxyName(const api::Cluster& cluster) { return cluster.name + "-proxy"; }
std::string IdentityName(const api::Cluster& cluster) { return cluster.name + "-identity"; }

std::vector<std::string> Addresses(const api::Cluster& cluster, uint64_t gid) {
  const std::string name = ServersName(cluster, gid);
  std::vector<std::string> addresses;
  for (int i = 0; i < (gid == 0 ? cluster.meta : cluster.shard).replicas; ++i) {
    addresses.push_back(fmt::format("{0}-{1}.{0}.{2}.svc:{3}", name, i, cluster.ns,
                                    gid == 0 ? kMetaPort : kKvPort));
  }
  return addresses;
}

std::string MetaSeed(const api::Cluster& cluster) {
  return fmt::format("{}.{}.svc:{}", ServersName(cluster, 0), cluster.ns, kMetaPort);
}

Json Selector(const api::Cluster& cluster, const std::string& component, uint64_t gid) {
  Json labels{{"app.kubernetes.io/name", "eraftkdb"}, {"app.kubernetes.io/instance", cluster.name}};
  if (!component.empty()) labels["app.kubernetes.io/component"] = component;
  if (gid != 0) labels[api::kGroupLabel] = std::to_string(gid);
  return labels;
}

Json Labels(const api::Cluster& cluster, const std::string& component, uint64_t gid) {
  Json labels = Selector(cluster, component, gid);
  labels["app.kubernetes.io/managed-by"] = "kdb-operator";
  return labels;
}

}  // namespace kdb::resources
