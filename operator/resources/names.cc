#include "operator/resources/names.h"

#include <fmt/format.h>

#include <charconv>

namespace kdb::resources {

using kube::Json;

std::string ComponentOf(uint64_t gid) { return gid == 0 ? "meta" : "shard"; }
std::string ServersName(const api::Cluster& cluster, uint64_t gid) {
  return gid == 0 ? cluster.name + "-meta" : fmt::format("{}-shard-{}", cluster.name, gid);
}
std::string PodName(const api::Cluster& cluster, uint64_t gid, int ordinal) {
  return fmt::format("{}-{}", ServersName(cluster, gid), ordinal);
}
std::string ShardsName(const api::Cluster& cluster) { return cluster.name + "-shards"; }
std::string ProxiesName(const api::Cluster& cluster) { return cluster.name + "-proxies"; }
std::string PolicyName(const api::Cluster& cluster) { return cluster.name + "-internal"; }
std::string ClientPolicyName(const api::Cluster& cluster) { return cluster.name + "-clients"; }
std::string ProxyName(const api::Cluster& cluster) { return cluster.name + "-proxy"; }
std::string IdentityName(const api::Cluster& cluster) { return cluster.name + "-identity"; }
std::string AuthorityName(const api::Cluster& cluster) { return cluster.name + "-authority"; }
std::string CertificatesName(const api::Cluster& cluster) { return cluster.name + "-certificates"; }

std::string Address(const api::Cluster& cluster, uint64_t gid, int ordinal) {
  return fmt::format("{}.{}.{}.svc:{}", PodName(cluster, gid, ordinal), ServersName(cluster, gid),
                     cluster.ns, gid == 0 ? kMetaPort : kKvPort);
}

std::vector<std::string> Addresses(const api::Cluster& cluster, uint64_t gid) {
  std::vector<std::string> addresses;
  for (int i = 0; i < cluster.ServersOf(gid).replicas; ++i) {
    addresses.push_back(Address(cluster, gid, i));
  }
  return addresses;
}

std::optional<int> OrdinalOf(const api::Cluster& cluster, uint64_t gid, std::string_view name) {
  const std::string prefix = ServersName(cluster, gid) + "-";
  if (!name.starts_with(prefix)) return std::nullopt;
  uint8_t ordinal = 0;
  if (std::from_chars(name.data() + prefix.size(), name.data() + name.size(), ordinal).ec !=
      std::errc()) {
    return std::nullopt;
  }
  const bool ours =
      name == PodName(cluster, gid, ordinal) || name == Address(cluster, gid, ordinal);
  return ours ? std::optional<int>(ordinal) : std::nullopt;
}

std::string MetaSeed(const api::Cluster& cluster) {
  return fmt::format("{}.{}.svc:{}", ServersName(cluster, 0), cluster.ns, kMetaPort);
}

std::string KvSeed(const api::Cluster& cluster) {
  return fmt::format("{}.{}.svc:{}", ShardsName(cluster), cluster.ns, kKvPort);
}

Json Selector(const api::Cluster& cluster, const std::string& component, uint64_t gid) {
  Json labels{{"app.kubernetes.io/name", "eraftkdb"}, {kInstanceLabel, cluster.name}};
  if (!component.empty()) labels[kComponentLabel] = component;
  if (gid != 0) labels[api::kGroupLabel] = std::to_string(gid);
  return labels;
}

Json Labels(const api::Cluster& cluster, const std::string& component, uint64_t gid) {
  Json labels = cluster.common_labels;
  labels.update(Selector(cluster, component, gid));
  labels[kManagerLabel] = kOperator;
  return labels;
}

}  // namespace kdb::resources
