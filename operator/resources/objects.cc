#include "operator/resources/objects.h"

#include <fmt/format.h>

#include <utility>

#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/resources/settings.h"

namespace kdb::resources {
namespace {

using api::Cluster;
using kube::Json;

Json Object(const kube::Kind& kind, const Cluster& cluster, const std::string& name, Json labels) {
  return {{"apiVersion", kind.version},
          {"kind", kind.name},
          {"metadata", {{"name", name}, {"namespace", cluster.ns}, {"labels", std::move(labels)}}}};
}

// Kubernetes deletes it with the cluster.
Desired Owned(const kube::Kind& kind, const Cluster& cluster, const std::string& name, Json labels,
              const Json& content) {
  Json object = Object(kind, cluster, name, std::move(labels));
  object["metadata"]["ownerReferences"] = {{{"apiVersion", kube::kCluster.version},
                                            {"kind", kube::kCluster.name},
                                            {"name", cluster.name},
                                            {"uid", cluster.uid},
                                            {"controller", true},
                                            {"blockOwnerDeletion", true}}};
  object.update(content, /*merge_objects=*/true);
  return {kind, std::move(object)};
}

Desired SettingsMap(const Cluster& cluster, const std::string& component) {
  std::string text;
  const Json settings = Settings(cluster, component);
  for (const auto& [key, value] : settings.items()) {
    text += fmt::format("{}: {}\n", key, value.dump());
  }
  return Owned(kube::kConfigMap, cluster, cluster.name + "-" + component,
               Labels(cluster, component), {{"data", {{kSettingsFile, text}}}});
}

Desired Budget(const Cluster& cluster, const std::string& name, const std::string& component,
               uint64_t gid) {
  return Owned(kube::kDisruptionBudget, cluster, name, Labels(cluster, component, gid),
               {{"spec",
                 {{"maxUnavailable", 1},
                  {"selector", {{"matchLabels", Selector(cluster, component, gid)}}}}}});
}

Json ServicePort(const char* name, int port) {
  return {{"name", name}, {"port", port}, {"targetPort", name}, {"protocol", "TCP"}};
}

// Names each pod, also before it is ready: members must find each other to become so.
Desired HeadlessService(const Cluster& cluster, uint64_t gid) {
  const std::string component = gid == 0 ? "meta" : "shard";
  return Owned(kube::kService, cluster, ServersName(cluster, gid), Labels(cluster, component, gid),
               {{"spec",
                 {{"clusterIP", "None"},
                  {"publishNotReadyAddresses", true},
                  {"selector", Selector(cluster, component, gid)},
                  {"ports", {ServicePort("grpc", gid == 0 ? kMetaPort : kKvPort)}}}}});
}

Json VolumeClaim(const Cluster& cluster, const api::Servers& servers, const std::string& component,
                 uint64_t gid) {
  Json spec{{"accessModes", {"ReadWriteOnce"}},
            {"resources", {{"requests", {{"storage", servers.storage_size}}}}}};
  if (!servers.storage_class.empty()) spec["storageClassName"] = servers.storage_class;
  return {{"apiVersion", "v1"},
          {"kind", "PersistentVolumeClaim"},
          {"metadata", {{"name", "data"}, {"labels", Labels(cluster, component, gid)}}},
          {"spec", spec}};
}

Desired ServersSet(const Cluster& cluster, uint64_t gid) {
  const std::string component = gid == 0 ? "meta" : "shard";
  const api::Servers& servers = gid == 0 ? cluster.meta : cluster.shard;
  const std::string name = ServersName(cluster, gid);
  return Owned(kube::kStatefulSet, cluster, name, Labels(cluster, component, gid),
               {{"spec",
                 {{"serviceName", name},
                  {"replicas", servers.replicas},
                  {"podManagementPolicy", "Parallel"},
                  {"updateStrategy", {{"type", "OnDelete"}}},
                  {"selector", {{"matchLabels", Selector(cluster, component, gid)}}},
                  {"template", ServerPods(cluster, gid)},
                  {"volumeClaimTemplates", {VolumeClaim(cluster, servers, component, gid)}}}}});
}

Desired ProxyDeployment(const Cluster& cluster) {
  return Owned(
      kube::kDeployment, cluster, ProxyName(cluster), Labels(cluster, "proxy"),
      {{"spec",
        {{"replicas", cluster.proxy.replicas},
         {"strategy",
          {{"type", "RollingUpdate"}, {"rollingUpdate", {{"maxUnavailable", 0}, {"maxSurge", 1}}}}},
         {"selector", {{"matchLabels", Selector(cluster, "proxy")}}},
         {"template", ProxyPods(cluster)}}}});
}

Desired ProxyService(const Cluster& cluster) {
  Desired service =
      Owned(kube::kService, cluster, ProxyName(cluster), Labels(cluster, "proxy"),
            {{"spec",
              {{"type", cluster.proxy.service_type},
               {"selector", Selector(cluster, "proxy")},
               {"ports", {ServicePort("redis", kRedisPort), ServicePort("kv", kKvApiPort)}}}}});
  if (!cluster.proxy.service_annotations.empty()) {
    service.object["metadata"]["annotations"] = cluster.proxy.service_annotations;
  }
  return service;
}

}  // namespace

std::vector<Desired> SettingsObjects(const Cluster& cluster) {
  return {SettingsMap(cluster, "meta"), SettingsMap(cluster, "shard")};
}

std::vector<Desired> ServerObjects(const Cluster& cluster, uint64_t gid) {
  return {HeadlessService(cluster, gid), ServersSet(cluster, gid),
          Budget(cluster, ServersName(cluster, gid), gid == 0 ? "meta" : "shard", gid)};
}

std::vector<Desired> ProxyObjects(const Cluster& cluster) {
  return {SettingsMap(cluster, "proxy"), ProxyService(cluster), ProxyDeployment(cluster),
          Budget(cluster, ProxyName(cluster), "proxy", 0)};
}

Json PasswordSecret(const Cluster& cluster, const std::string& password) {
  Json secret = Object(kube::kSecret, cluster, cluster.name + "-auth", Labels(cluster, ""));
  secret["type"] = "Opaque";
  secret["stringData"] = {{"password", password}};
  return secret;
}

Json Identity(const Cluster& cluster, const std::string& cluster_id) {
  Json identity = Object(kube::kConfigMap, cluster, IdentityName(cluster), Labels(cluster, ""));
  identity["immutable"] = true;
  identity["data"] = {{"clusterID", cluster_id}};
  return identity;
}

}  // namespace kdb::resources
