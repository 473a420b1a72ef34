#include "operator/resources/pods.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "operator/resources/names.h"
#include "operator/resources/quantity.h"
#include "operator/resources/settings.h"
#include "operator/resources/tls.h"
#include "pkg/base/crc32c.h"

namespace kdb::resources {
namespace {

using kube::Json;

// Raise it with every change of the templates that an existing spec gets, here or in tls.cc.
// Otherwise the new operator restarts all pods.
constexpr int kStyle = 4;
// Marks a template whose settings SettingsForPod has changed. An operator with another style keeps
// such a template, also after a rollback of the operator. Take the next letter with every change
// of SettingsForPod that affects an existing spec.
constexpr char kAdaptedSettingsStyle[] = "b";

constexpr int kUser = 65532;
constexpr char kDefaultMemoryRequest[] = "256Mi";
constexpr char kDefaultMemoryLimit[] = "512Mi";
constexpr char kSettingsAnnotation[] = "kdb.eraft.io/settings";
constexpr char kSettingsFile[] = "settings.yaml";
constexpr char kSettingsDir[] = "/etc/eraftkdb";
constexpr char kPasswordDir[] = "/etc/eraftkdb-auth";
constexpr char kPublishedDir[] = "/etc/eraftkdb-published";
// A server that replays a long log is started, not stuck.
constexpr int kStartupProbes = 1800;

Json Probe(const char* path, int period_seconds, int failures) {
  return {{"httpGet", {{"path", path}, {"port", "admin"}}},
          {"periodSeconds", period_seconds},
          {"timeoutSeconds", 5},
          {"failureThreshold", failures}};
}

Json Port(const char* name, int port) { return {{"name", name}, {"containerPort", port}}; }

// The parts of the spec that belong to one component.
struct Component {
  const Json& resources;
  const Json& settings;
  const api::PodTemplate& pods;
};

Component ComponentNamed(const api::Cluster& cluster, const std::string& name) {
  if (name == "proxy") return {cluster.proxy.resources, cluster.proxy_config, cluster.proxy.pods};
  if (name == "shard") return {cluster.shard.resources, cluster.kv_config, cluster.shard.pods};
  return {cluster.meta.resources, cluster.meta_config, cluster.meta.pods};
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
        {{"name", "KDB_META"}, {"value", MetaSeed(cluster)}},
        {{"name", "KDB_ADMIN"},
         {"value", fmt::format("{}.{}.svc:{}", ProxiesName(cluster), cluster.ns, kAdminPort)}}}},
      {"resources", ContainerResources(resources, kDefaultMemoryLimit)},
      {"securityContext", ContainerSecurity()},
      // The last lines of a server that cannot start say why: the cluster's condition shows them.
      {"terminationMessagePolicy", "FallbackToLogsOnError"},
      {"startupProbe", Probe("/startupz", 1, kStartupProbes)},
      {"livenessProbe", Probe("/livez", 10, 3)},
      {"readinessProbe", Probe("/readyz", 2, 2)},
      {"volumeMounts", {{{"name", "settings"}, {"mountPath", kSettingsDir}, {"readOnly", true}}}}};
  if (!cluster.pull_policy.empty()) container["imagePullPolicy"] = cluster.pull_policy;
  return container;
}

// Prefers other nodes and other zones. The scheduler would ignore a soft spread constraint on nodes
// that have no zone. Karpenter gives up the heaviest preference first, which must not be the nodes.
Json Apart(const Json& selector, bool per_revision) {
  Json preferences = Json::array();
  for (const auto& [key, weight] :
       {std::pair("kubernetes.io/hostname", 50), std::pair(kZoneLabel, 100)}) {
    Json term{{"topologyKey", key}, {"labelSelector", {{"matchLabels", selector}}}};
    // Old proxies are about to go: they must not push the new ones together.
    if (per_revision) term["matchLabelKeys"] = Json::array({"pod-template-hash"});
    preferences.push_back({{"weight", weight}, {"podAffinityTerm", std::move(term)}});
  }
  return {{"preferredDuringSchedulingIgnoredDuringExecution", std::move(preferences)}};
}

// INCRBYFLOAT's results depend on the processor's architecture, so a group has only one. A new
// group follows the other groups, because one Job replays the logs of all groups.
Json OneArchitecture(const api::Cluster& cluster, uint64_t gid) {
  const auto& known = cluster.architectures;
  const bool mixed = std::ranges::any_of(
      known, [&](const auto& group) { return group.second != known.begin()->second; });
  const bool follows = !known.contains(gid) && cluster.architecture.empty() && !mixed;
  const Json selector = Selector(cluster, "shard", follows ? 0 : gid);
  return {{"podAffinity",
           {{"requiredDuringSchedulingIgnoredDuringExecution",
             {{{"topologyKey", api::kArchitectureLabel},
               {"labelSelector", {{"matchLabels", selector}}}}}}}}};
}

std::string SettingsText(const Json& settings) {
  std::string text;
  for (const auto& [key, value] : settings.items()) {
    text += fmt::format("{}: {}\n", key, value.dump());
  }
  return text;
}

// A pod carries its settings in an annotation, so an old pod never reads new ones.
Json SettingsVolume() {
  const Json field{{"fieldPath", fmt::format("metadata.annotations['{}']", kSettingsAnnotation)}};
  const Json file{{"path", kSettingsFile}, {"fieldRef", field}};
  return {{"name", "settings"}, {"downwardAPI", {{"items", Json::array({file})}}}};
}

Json PasswordVolume(const api::Cluster& cluster) {
  const Json file{{"key", cluster.auth_key}, {"path", "password"}};
  return {{"name", "password"},
          {"secret", {{"secretName", cluster.PasswordSecret()}, {"items", Json::array({file})}}}};
}

// Proxies accept the password that applications read, also after that password has left its Secret.
void AddPublishedPassword(const api::Cluster& cluster, Json* container, Json* volumes) {
  const Json file{{"key", api::kPasswordKey}, {"path", "password"}};
  const Json secret{
      {"secretName", ConnectionName(cluster)}, {"optional", true}, {"items", Json::array({file})}};
  volumes->push_back({{"name", "kdb-published"}, {"secret", secret}});
  (*container)["volumeMounts"].push_back(
      {{"name", "kdb-published"}, {"mountPath", kPublishedDir}, {"readOnly", true}});
  (*container)["env"].push_back(
      {{"name", "KDB_EXTRA_PASSWORD_FILE"}, {"value", fmt::format("{}/password", kPublishedDir)}});
}

Json Template(const api::Cluster& cluster, const std::string& name, uint64_t gid, Json spec) {
  const Component component = ComponentNamed(cluster, name);
  const PodSettings settings = SettingsForPod(component.settings);
  for (const Json& variable : settings.variables) spec["containers"][0]["env"].push_back(variable);
  AddTls(cluster, name, &spec);
  spec["automountServiceAccountToken"] = false;
  spec["enableServiceLinks"] = false;
  spec["securityContext"] = PodSecurity(cluster.platform);
  spec["affinity"]["podAntiAffinity"] = Apart(Selector(cluster, name, gid), name == "proxy");
  Json labels = cluster.common_labels;
  Json annotations = cluster.common_annotations;
  for (const api::PodTemplate* users : {&cluster.pods, &component.pods}) {
    labels.update(users->labels);
    annotations.update(users->annotations);
    Overlay(users->spec, &spec);
  }
  labels.update(Selector(cluster, name, gid));
  labels[kManagerLabel] = kOperator;
  annotations.update(TlsAnnotations(cluster, name));
  annotations[kSettingsAnnotation] = SettingsText(settings.file);
  annotations[kStampAnnotation] = TemplateStamp(cluster, name);
  return {{"metadata", {{"labels", labels}, {"annotations", annotations}}},
          {"spec", std::move(spec)}};
}

}  // namespace

Json ContainerResources(const Json& users, const char* default_limit) {
  Json resources{{"requests", {{"cpu", "100m"}, {"memory", kDefaultMemoryRequest}}},
                 {"limits", {{"memory", default_limit}}}};
  const Json& request = kube::PartAt(users, "/requests/memory");
  if (BytesOf(request) > ParseQuantity(default_limit)) resources["limits"]["memory"] = request;
  for (const auto& [name, limit] : kube::PartAt(users, "/limits").items()) {
    resources["requests"][name] = limit;
  }
  resources.merge_patch(users);
  return resources;
}

Json ContainerSecurity() {
  return {{"allowPrivilegeEscalation", false},
          {"readOnlyRootFilesystem", true},
          {"capabilities", {{"drop", {"ALL"}}}}};
}

Json PodSecurity(const api::Platform& platform) {
  Json context{{"runAsNonRoot", true},
               {"fsGroupChangePolicy", "OnRootMismatch"},
               {"seccompProfile", {{"type", "RuntimeDefault"}}}};
  if (!platform.assigns_ids) {
    context.update({{"runAsUser", kUser}, {"runAsGroup", kUser}, {"fsGroup", kUser}});
  }
  return context;
}

Json ServerPods(const api::Cluster& cluster, uint64_t gid) {
  const bool meta = gid == 0;
  const int port = meta ? kMetaPort : kKvPort;
  Json args{"--data-dir=/data/kdb", fmt::format("--listen=:{}", port)};
  if (!meta) args.push_back("--meta=" + MetaSeed(cluster));
  if (meta && !cluster.proxy_admin) args.push_back("--proxy-admin=false");
  Json container = Container(cluster, ContainerName(gid), meta ? "kdb-meta" : "kdb-kv",
                             std::move(args), cluster.ServersOf(gid).resources);
  container["ports"] = {Port("grpc", port), Port("admin", kAdminPort)};
  container["volumeMounts"].push_back({{"name", "data"}, {"mountPath", "/data"}});
  const std::string component = ComponentOf(gid);
  Json spec{{"containers", {std::move(container)}},
            {"terminationGracePeriodSeconds", 60},
            {"volumes", Json::array({SettingsVolume()})}};
  if (!meta) spec["affinity"] = OneArchitecture(cluster, gid);
  Json pod = Template(cluster, component, gid, std::move(spec));
  // The stamp leaves this out, because the group's pods run on that architecture already.
  if (cluster.architectures.contains(gid)) {
    Overlay({{"nodeSelector", {{api::kArchitectureLabel, cluster.architectures.at(gid)}}}},
            &pod["spec"]);
  }
  return pod;
}

Json ProxyPods(const api::Cluster& cluster) {
  Json args{fmt::format("--listen=:{}", kRedisPort), fmt::format("--kv-listen=:{}", kKvApiPort),
            "--meta=" + MetaSeed(cluster), "--kv=" + KvSeed(cluster)};
  if (cluster.auth) args.push_back(fmt::format("--password-file={}/password", kPasswordDir));
  // A pod's own address ends with the pod, so cluster clients get the Service's.
  if (kube::TextAt(cluster.proxy_config, "/redis-mode") == "cluster" &&
      !cluster.proxy_config.contains("cluster-announce")) {
    args.push_back(
        fmt::format("--cluster-announce={}.{}.svc:{}", ProxyName(cluster), cluster.ns, kRedisPort));
  }
  Json container =
      Container(cluster, "proxy", "kdb-proxy", std::move(args), cluster.proxy.resources);
  container["ports"] = {Port("redis", kRedisPort), Port("kv", kKvApiPort),
                        Port("admin", kAdminPort)};
  // A proxy that is told to end takes no more connections at once: Services hear of it before.
  container["lifecycle"] = {{"preStop", {{"sleep", {{"seconds", 5}}}}}};
  Json volumes = Json::array({SettingsVolume()});
  if (cluster.auth) {
    container["volumeMounts"].push_back(
        {{"name", "password"}, {"mountPath", kPasswordDir}, {"readOnly", true}});
    volumes.push_back(PasswordVolume(cluster));
    AddPublishedPassword(cluster, &container, &volumes);
  } else {
    container["env"].push_back({{"name", "KDB_PROTECTED_MODE"}, {"value", "false"}});
  }
  Json spec{{"containers", {std::move(container)}},
            {"terminationGracePeriodSeconds", 30},
            {"volumes", std::move(volumes)}};
  return Template(cluster, "proxy", 0, std::move(spec));
}

std::string PodChecksum(const api::Cluster& cluster, const std::string& component) {
  const Component own = ComponentNamed(cluster, component);
  Json fields{{"image", cluster.image}, {"pull", cluster.pull_policy}};
  const auto add = [&](const std::string& name, const Json& value) {
    if (!value.empty()) fields[name] = value;
  };
  for (const auto& [name, amounts] : own.resources.items()) add("resources." + name, amounts);
  add("settings", own.settings);
  add("commonLabels", cluster.common_labels);
  add("commonAnnotations", cluster.common_annotations);
  for (const auto& [name, pods] : {std::pair("all", &cluster.pods), std::pair("own", &own.pods)}) {
    add(fmt::format("{}.labels", name), pods->labels);
    add(fmt::format("{}.annotations", name), pods->annotations);
    add(fmt::format("{}.spec", name), pods->spec);
  }
  if (component == "proxy" && cluster.auth) {
    add("password", cluster.PasswordSecret() + "/" + cluster.auth_key);
  }
  if (component == "meta" && !cluster.proxy_admin) add("proxyAdmin", false);
  add("tls", TlsAnnotations(cluster, component));
  return fmt::format("{:08x}", Crc32c(fields.dump()));
}

std::string TemplateStamp(const api::Cluster& cluster, const std::string& component) {
  const Component own = ComponentNamed(cluster, component);
  const bool adapted = SettingsForPod(own.settings).file != own.settings;
  return fmt::format("{}{}-{}", kStyle, adapted ? kAdaptedSettingsStyle : "",
                     PodChecksum(cluster, component));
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
