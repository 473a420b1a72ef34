#include "operator/resources/pods.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "operator/resources/names.h"
#include "operator/resources/settings.h"

namespace kdb::resources {
namespace {

using kube::Json;

constexpr int kUser = 65532;
constexpr char kSettingsDir[] = "/etc/eraftkdb";
constexpr char kPasswordDir[] = "/etc/eraftkdb-auth";
// A server that replays a long log is started, not stuck.
constexpr int kStartupProbes = 1800;

Json Probe(const char* path, int period_seconds, int failures) {
  return {{"httpGet", {{"path", path}, {"port", "admin"}}},
          {"periodSeconds", period_seconds},
          {"timeoutSeconds", 5},
          {"failureThreshold", failures}};
}

Json Port(const char* name, int port) { return {{"name", name}, {"containerPort", port}}; }

// What the container may use where the user says nothing: a limit of memory, since the caches
// follow from it, and no limit of processors.
Json Resources(const Json& users) {
  Json resources{{"requests", {{"cpu", "100m"}, {"memory", "256Mi"}}},
                 {"limits", {{"memory", kDefaultMemory}}}};
  resources.merge_patch(users);
  return resources;
}

Json Container(const api::Cluster& cluster, const std::string& name, const std::string& program,
               Json args, const Json& resources) {
  args.push_back(fmt::format("--config={}/{}", kSettingsDir, kSettingsFile));
  args.push_back(fmt::format("--admin-listen=:{}", kAdminPort));
  args.push_back("--instance=$(POD_NAME)");
  Json container{
      {"name", name},
      {"image", cluster.image},
      {"command", {program}},
      {"args", std::move(args)},
      {"env",
       {{{"name", "POD_NAME"}, {"valueFrom", {{"fieldRef", {{"fieldPath", "metadata.name"}}}}}},
        {{"name", "KDB_META"}, {"value", MetaSeed(cluster)}}}},
      {"resources", Resources(resources)},
      {"securityContext",
       {{"allowPrivilegeEscalation", false},
        {"readOnlyRootFilesystem", true},
        {"capabilities", {{"drop", {"ALL"}}}}}},
      // The last lines of a server that cannot start say why: the cluster's condition shows them.
      {"terminationMessagePolicy", "FallbackToLogsOnError"},
      {"startupProbe", Probe("/startupz", 1, kStartupProbes)},
      {"livenessProbe", Probe("/livez", 10, 3)},
      {"readinessProbe", Probe("/readyz", 2, 2)},
      {"volumeMounts", {{{"name", "settings"}, {"mountPath", kSettingsDir}, {"readOnly", true}}}}};
  if (!cluster.pull_policy.empty()) container["imagePullPolicy"] = cluster.pull_policy;
  return container;
}

// Evenly over the nodes that may run them. One node alone takes all: the condition FaultTolerant
// says what that means.
Json Spread(const Json& selector) {
  return {{{"maxSkew", 1},
           {"topologyKey", "kubernetes.io/hostname"},
           {"whenUnsatisfiable", "DoNotSchedule"},
           {"nodeTaintsPolicy", "Honor"},
           {"labelSelector", {{"matchLabels", selector}}}}};
}

// INCRBYFLOAT's results depend on the processor's architecture: a group has one.
Json OneArchitecture(const Json& selector) {
  return {{"podAffinity",
           {{"requiredDuringSchedulingIgnoredDuringExecution",
             {{{"topologyKey", "kubernetes.io/arch"},
               {"labelSelector", {{"matchLabels", selector}}}}}}}}};
}

// Its settings are part of the template: when they change, so does the pod.
Json Template(const api::Cluster& cluster, const std::string& component, uint64_t gid, Json spec) {
  Json labels = cluster.pod_labels;
  labels.update(Labels(cluster, component, gid));
  Json annotations = cluster.pod_annotations;
  annotations["kdb.eraft.io/settings"] = SettingsChecksum(cluster, component);
  spec["automountServiceAccountToken"] = false;
  spec["enableServiceLinks"] = false;
  spec["securityContext"] = {{"runAsNonRoot", true},
                             {"runAsUser", kUser},
                             {"runAsGroup", kUser},
                             {"fsGroup", kUser},
                             {"fsGroupChangePolicy", "OnRootMismatch"},
                             {"seccompProfile", {{"type", "RuntimeDefault"}}}};
  spec["topologySpreadConstraints"] = Spread(Selector(cluster, component, gid));
  Overlay(cluster.pod_spec, &spec);
  return {{"metadata", {{"labels", labels}, {"annotations", annotations}}},
          {"spec", std::move(spec)}};
}

Json SettingsVolume(const std::string& config_map) {
  return {{"name", "settings"}, {"configMap", {{"name", config_map}}}};
}

}  // namespace

Json ServerPods(const api::Cluster& cluster, uint64_t gid) {
  const bool meta = gid == 0;
  const int port = meta ? kMetaPort : kKvPort;
  Json args{"--data-dir=/data/kdb", fmt::format("--listen=:{}", port)};
  if (!meta) args.push_back("--meta=" + MetaSeed(cluster));
  Json container = Container(cluster, meta ? "meta" : "kv", meta ? "kdb-meta" : "kdb-kv",
                             std::move(args), (meta ? cluster.meta : cluster.shard).resources);
  container["ports"] = {Port("grpc", port), Port("admin", kAdminPort)};
  container["volumeMounts"].push_back({{"name", "data"}, {"mountPath", "/data"}});
  const std::string component = meta ? "meta" : "shard";
  Json spec{{"containers", {std::move(container)}},
            {"terminationGracePeriodSeconds", 60},
            {"volumes", {SettingsVolume(cluster.name + "-" + component)}}};
  if (!meta) spec["affinity"] = OneArchitecture(Selector(cluster, component, gid));
  return Template(cluster, component, gid, std::move(spec));
}

Json ProxyPods(const api::Cluster& cluster) {
  Json args{fmt::format("--listen=:{}", kRedisPort), fmt::format("--kv-listen=:{}", kKvApiPort),
            "--meta=" + MetaSeed(cluster)};
  if (cluster.auth) args.push_back(fmt::format("--password-file={}/password", kPasswordDir));
  Json container =
      Container(cluster, "proxy", "kdb-proxy", std::move(args), cluster.proxy.resources);
  container["ports"] = {Port("redis", kRedisPort), Port("kv", kKvApiPort),
                        Port("admin", kAdminPort)};
  // A proxy that is told to end takes no more connections at once: Services hear of it before.
  container["lifecycle"] = {{"preStop", {{"sleep", {{"seconds", 5}}}}}};
  Json volumes = Json::array({SettingsVolume(ProxyName(cluster))});
  if (cluster.auth) {
    container["volumeMounts"].push_back(
        {{"name", "password"}, {"mountPath", kPasswordDir}, {"readOnly", true}});
    volumes.push_back(
        {{"name", "password"}, {"secret", {{"secretName", cluster.PasswordSecret()}}}});
  }
  Json spec{{"containers", {std::move(container)}},
            {"terminationGracePeriodSeconds", 30},
            {"volumes", std::move(volumes)}};
  return Template(cluster, "proxy", 0, std::move(spec));
}

void Overlay(const Json& overlay, Json* pod) {
  for (const auto& [key, value] : overlay.items()) {
    Json& present = (*pod)[key];
    const bool by_name = key == "containers" || key == "initContainers" || key == "volumes" ||
                         key == "volumeMounts" || key == "env";
    if (value.is_object() && present.is_object()) {
      Overlay(value, &present);
    } else if (by_name && value.is_array() && present.is_array()) {
      for (const Json& item : value) {
        auto same = std::find_if(present.begin(), present.end(), [&](const Json& other) {
          return kube::TextAt(other, "/name") == kube::TextAt(item, "/name");
        });
        same == present.end() ? present.push_back(item) : Overlay(item, &*same);
      }
    } else {
      present = value;
    }
  }
}

}  // namespace kdb::resources
