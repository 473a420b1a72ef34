#include "operator/resources/objects.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/escaping.h"
#include "operator/kube/http.h"
#include "operator/resources/names.h"
#include "operator/resources/pods.h"

namespace kdb::resources {
namespace {

using api::Cluster;
using kube::Json;

Json Object(const kube::Kind& kind, const Cluster& cluster, const std::string& name, Json labels) {
  Json metadata{{"name", name}, {"namespace", cluster.ns}};
  if (!labels.empty()) metadata["labels"] = std::move(labels);
  if (!cluster.common_annotations.empty()) metadata["annotations"] = cluster.common_annotations;
  return {{"apiVersion", kind.version}, {"kind", kind.name}, {"metadata", std::move(metadata)}};
}

}  // namespace

// An object without an owner has the label by which Argo CD tracks an application of the same name.
// Argo CD would prune it, since it is not in the repository.
Json Kept(const kube::Kind& kind, const Cluster& cluster, const std::string& name, Json labels) {
  Json object = Object(kind, cluster, name, std::move(labels));
  Json& annotations = object["metadata"]["annotations"];
  annotations["argocd.argoproj.io/compare-options"] = "IgnoreExtraneous";
  annotations["argocd.argoproj.io/sync-options"] = "Prune=false,Delete=false";
  return object;
}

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

namespace {

Desired Budget(const Cluster& cluster, const std::string& name, const std::string& component,
               uint64_t gid) {
  Json spec{{"maxUnavailable", 1},
            {"selector", {{"matchLabels", Selector(cluster, component, gid)}}}};
  if (!cluster.unhealthy_eviction.empty())
    spec["unhealthyPodEvictionPolicy"] = cluster.unhealthy_eviction;
  return Owned(kube::kDisruptionBudget, cluster, name, Labels(cluster, component, gid),
               {{"spec", spec}});
}

std::vector<Desired> WithoutUnwantedBudget(const Cluster& cluster, std::vector<Desired> objects) {
  if (!cluster.disruption_budgets) {
    std::erase_if(objects, [](const Desired& one) { return one.kind == kube::kDisruptionBudget; });
  }
  return objects;
}

// A service mesh guesses the protocol from a port's name. The port "grpc" also carries our frames.
Json ServicePort(const char* name, int port) {
  return {{"name", name},
          {"port", port},
          {"targetPort", name},
          {"protocol", "TCP"},
          {"appProtocol", "tcp"}};
}

// Names each pod, also before it is ready: members must find each other to become so.
Desired HeadlessService(const Cluster& cluster, const std::string& name,
                        const std::string& component, uint64_t gid) {
  const Json port = component == "proxy"
                        ? ServicePort("admin", kAdminPort)
                        : ServicePort("grpc", component == "meta" ? kMetaPort : kKvPort);
  Json selector = Selector(cluster, component, gid);
  // The proxies have two Services, and some policies refuse two Services with one selector.
  if (component == "proxy") selector[kManagerLabel] = kOperator;
  return Owned(kube::kService, cluster, name, Labels(cluster, component, gid),
               {{"spec",
                 {{"clusterIP", "None"},
                  {"publishNotReadyAddresses", true},
                  {"selector", selector},
                  {"ports", Json::array({port})}}}});
}

void AddUserAnnotations(const api::Servers& servers, Json* claim) {
  if (servers.storage_annotations.empty()) return;
  Json& annotations = (*claim)["metadata"]["annotations"];
  annotations.update(servers.storage_annotations);
  annotations[kUserAnnotations] = UserAnnotationsText(servers);
}

Json VolumeClaim(const Cluster& cluster, uint64_t gid, const std::optional<Storage>& other) {
  const api::Servers& servers = cluster.ServersOf(gid);
  const Storage storage = other.value_or(Storage{servers.storage_class, servers.storage_size});
  Json claim = Kept(kube::kVolumeClaim, cluster, "data", Labels(cluster, ComponentOf(gid), gid));
  claim["metadata"].erase("namespace");
  AddUserAnnotations(servers, &claim);
  claim["spec"] = {{"accessModes", {"ReadWriteOnce"}},
                   {"resources", {{"requests", {{"storage", storage.size}}}}}};
  if (storage.class_name.empty()) return claim;
  claim["spec"]["storageClassName"] = storage.class_name;
  if (!other) claim["metadata"]["annotations"][kClassAnnotation] = storage.class_name;
  return claim;
}

Json Stamped(const Cluster& cluster, const std::string& component) {
  return {{"annotations", {{kStampAnnotation, TemplateStamp(cluster, component)}}}};
}

Desired ServersSet(const Cluster& cluster, uint64_t gid, int pods,
                   const std::optional<Storage>& storage) {
  const std::string component = ComponentOf(gid);
  const std::string name = ServersName(cluster, gid);
  return Owned(kube::kStatefulSet, cluster, name, Labels(cluster, component, gid),
               {{"metadata", Stamped(cluster, component)},
                {"spec",
                 {{"serviceName", name},
                  {"replicas", pods},
                  {"podManagementPolicy", "Parallel"},
                  {"updateStrategy", {{"type", "OnDelete"}}},
                  {"selector", {{"matchLabels", Selector(cluster, component, gid)}}},
                  {"template", ServerPods(cluster, gid)},
                  {"volumeClaimTemplates", {VolumeClaim(cluster, gid, storage)}}}}});
}

Desired ProxyDeployment(const Cluster& cluster) {
  return Owned(kube::kDeployment, cluster, ProxyName(cluster), Labels(cluster, "proxy"),
               {{"metadata", Stamped(cluster, "proxy")},
                {"spec",
                 {{"replicas", cluster.ProxiesWanted()},
                  {"strategy",
                   {{"type", "RollingUpdate"},
                    {"rollingUpdate",
                     {{"maxUnavailable", cluster.proxy.max_unavailable}, {"maxSurge", 1}}}}},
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
  const api::Proxies& proxy = cluster.proxy;
  for (const auto& [key, value] : proxy.service_annotations.items()) {
    service.object["metadata"]["annotations"][key] = value;
  }
  Json& spec = service.object["spec"];
  if (proxy.node_port != 0) spec["ports"][0]["nodePort"] = proxy.node_port;
  spec.update(proxy.service_fields);
  return service;
}

Json Matching(Json labels) { return {{"matchLabels", std::move(labels)}}; }

Json PolicyPort(int port) { return {{"port", port}, {"protocol", "TCP"}}; }

// The cluster's own pods, the operator and the peers of `allowFrom` may use every port.
Json InsidersRule(const Cluster& cluster) {
  const Json operator_namespace{
      {"kubernetes.io/metadata.name", cluster.platform.operator_namespace}};
  Json peers = Json::array();
  peers.push_back({{"podSelector", Matching(Selector(cluster, ""))}});
  peers.push_back({{"namespaceSelector", Matching(operator_namespace)},
                   {"podSelector", Matching({{"app.kubernetes.io/name", kOperator}})}});
  for (const Json& peer : cluster.network_policy.allow_from) peers.push_back(peer);
  return {{"from", std::move(peers)}};
}

Json MetricsRule(const Cluster& cluster) {
  Json rule{{"ports", Json::array({PolicyPort(kAdminPort)})}};
  const Json& scrapers = cluster.network_policy.metrics_from;
  if (!scrapers.empty()) rule["from"] = scrapers;
  return rule;
}

Desired IngressPolicy(const Cluster& cluster, const std::string& name, Json pods, Json rules) {
  return Owned(kube::kNetworkPolicy, cluster, name, Labels(cluster, ""),
               {{"spec",
                 {{"podSelector", std::move(pods)},
                  {"policyTypes", Json::array({"Ingress"})},
                  {"ingress", std::move(rules)}}}});
}

Json SecretData(const Json& texts) {
  Json data;
  for (const auto& [key, text] : texts.items()) {
    data[key] = absl::Base64Escape(text.get<std::string>());
  }
  return data;
}

Json ConnectionData(const Cluster& cluster, const std::string& username,
                    const std::string& password, const std::string& ca,
                    const std::string& tls_host) {
  const std::string host = fmt::format("{}.{}.svc", ProxyName(cluster), cluster.ns);
  const std::string login =
      password.empty() ? "" : kube::UrlEncoded(username) + ":" + kube::UrlEncoded(password) + "@";
  const auto uri = [&](const char* scheme, const std::string& name) {
    const bool ipv6 = name.find(':') != name.npos;
    return fmt::format("{}://{}{}:{}", scheme, login, ipv6 ? "[" + name + "]" : name, kRedisPort);
  };
  const std::string tls_uri = uri("rediss", tls_host.empty() ? host : tls_host);
  const bool only_tls = cluster.pod_tls.clients == api::ClientTls::kRequired;
  Json texts{{"host", host},
             {"port", std::to_string(kRedisPort)},
             {"uri", only_tls ? tls_uri : uri("redis", host)}};
  if (!password.empty()) texts.update({{"username", username}, {"password", password}});
  if (cluster.pod_tls.ServesClients()) {
    texts["tlsUri"] = tls_uri;
    if (!ca.empty()) texts["ca.crt"] = ca;
  }
  return SecretData(texts);
}

}  // namespace

std::string UserAnnotationsText(const api::Servers& servers) {
  return servers.storage_annotations.empty() ? "" : servers.storage_annotations.dump();
}

std::vector<Desired> ServerObjects(const Cluster& cluster, uint64_t gid, int pods,
                                   const std::optional<Storage>& storage) {
  const std::string name = ServersName(cluster, gid);
  return WithoutUnwantedBudget(cluster, {HeadlessService(cluster, name, ComponentOf(gid), gid),
                                         ServersSet(cluster, gid, pods, storage),
                                         Budget(cluster, name, ComponentOf(gid), gid)});
}

Desired ShardsService(const Cluster& cluster) {
  return HeadlessService(cluster, ShardsName(cluster), "shard", 0);
}

// A new proxy gets the catalog from any kv server while meta is down.
std::vector<Desired> ProxyObjects(const Cluster& cluster) {
  return WithoutUnwantedBudget(
      cluster, {ProxyService(cluster), ProxyDeployment(cluster),
                Budget(cluster, ProxyName(cluster), "proxy", 0), ShardsService(cluster),
                HeadlessService(cluster, ProxiesName(cluster), "proxy", 0)});
}

Desired NetworkPolicy(const Cluster& cluster) {
  Json pods = Matching(Selector(cluster, ""));
  Json components = Json::array({"meta", "shard"});
  // The operator reads these pods' metrics, also in a namespace that denies all by default.
  if (cluster.backup || cluster.live_import) components.push_back(kBackupComponent);
  // The replayer's metrics are as open as the servers'.
  if (cluster.stands_by) components.push_back(kStandbyComponent);
  pods["matchExpressions"].push_back(
      {{"key", kComponentLabel}, {"operator", "In"}, {"values", std::move(components)}});
  return IngressPolicy(cluster, PolicyName(cluster), std::move(pods),
                       Json::array({InsidersRule(cluster), MetricsRule(cluster)}));
}

Desired ClientPolicy(const Cluster& cluster) {
  const Json clients{{"from", cluster.network_policy.clients_from},
                     {"ports", Json::array({PolicyPort(kRedisPort), PolicyPort(kKvApiPort)})}};
  return IngressPolicy(cluster, ClientPolicyName(cluster), Matching(Selector(cluster, "proxy")),
                       Json::array({clients, InsidersRule(cluster), MetricsRule(cluster)}));
}

Desired ConnectionSecret(const Cluster& cluster, const std::string& password, const std::string& ca,
                         const std::string& tls_host) {
  return Owned(
      kube::kSecret, cluster, ConnectionName(cluster), Labels(cluster, ""),
      {{"type", "Opaque"}, {"data", ConnectionData(cluster, "default", password, ca, tls_host)}});
}

Desired UserSecret(const Cluster& cluster, const Json& user, const std::string& username,
                   const std::string& password, const std::string& ca,
                   const std::string& tls_host) {
  Json secret = Object(kube::kSecret, cluster, UserSecretName(cluster, user), Labels(cluster, ""));
  secret["metadata"]["annotations"][kUserOfSecret] = kube::NameOf(user);
  secret["metadata"]["ownerReferences"][0] = {{"apiVersion", kube::kUser.version},
                                              {"kind", kube::kUser.name},
                                              {"name", kube::NameOf(user)},
                                              {"uid", kube::UidOf(user)}};
  secret["type"] = "Opaque";
  secret["data"] = ConnectionData(cluster, username, password, ca, tls_host);
  return {kube::kSecret, std::move(secret)};
}

Desired CertificatesSecret(const Cluster& cluster, const Files& files) {
  return Owned(kube::kSecret, cluster, CertificatesName(cluster), Labels(cluster, ""),
               {{"type", "Opaque"}, {"data", SecretData(files)}});
}

Json PasswordSecret(const Cluster& cluster, const std::string& password) {
  Json secret = Kept(kube::kSecret, cluster, cluster.name + "-auth", Labels(cluster, ""));
  secret["type"] = "Opaque";
  secret["data"] = SecretData({{api::kPasswordKey, password}});
  return secret;
}

Json AuthoritySecret(const Cluster& cluster, const Files& files) {
  Json secret = Kept(kube::kSecret, cluster, AuthorityName(cluster), Labels(cluster, ""));
  secret["type"] = "Opaque";
  secret["data"] = SecretData(files);
  return secret;
}

Json Identity(const Cluster& cluster, const std::string& cluster_id, const Defaults& defaults,
              const Json& restored) {
  const auto text = [](bool on) { return on ? "true" : "false"; };
  Json identity = Kept(kube::kConfigMap, cluster, IdentityName(cluster), Labels(cluster, ""));
  identity["immutable"] = true;
  identity["data"] = {{"clusterID", cluster_id},
                      {"networkPolicy", text(defaults.network_policy)},
                      {"clusterTLS", text(defaults.cluster_tls)},
                      {"clientTLS", text(defaults.client_tls)}};
  if (restored.is_null()) return identity;
  identity["data"].update({{"restored", restored.dump()},
                           {"restoredBy", cluster.uid},
                           {"restoredFrom", kube::TextAt(restored, "/source")}});
  return identity;
}

Json RestoredIn(const Json& identity) {
  Json restored =
      Json::parse(kube::TextAt(identity, "/data/restored"), nullptr, /*allow_exceptions=*/false);
  if (!restored.is_object()) restored = Json::object();
  const std::string source = kube::TextAt(identity, "/data/restoredFrom");
  if (!source.empty()) restored["source"] = source;
  return restored;
}

Desired CrossGroupRecord(const Cluster& cluster, const std::string& cluster_id,
                         const std::set<std::string>& commands) {
  Json record = Kept(kube::kConfigMap, cluster, CrossGroupName(cluster), Labels(cluster, ""));
  const std::string lines = fmt::format("{}\n", fmt::join(commands, "\n"));
  // The operator of the previous release ignores a record without `commands`.
  record["data"] = {{"clusterID", cluster_id}, {"commands", lines}, {"needOneGroup", lines}};
  return {kube::kConfigMap, std::move(record)};
}

Defaults DefaultsOf(const Json& identity) {
  return {.network_policy = kube::TextAt(identity, "/data/networkPolicy") == "true",
          .cluster_tls = kube::TextAt(identity, "/data/clusterTLS") == "true",
          .client_tls = kube::TextAt(identity, "/data/clientTLS") == "true"};
}

Files FilesOf(const Json& secret) {
  Files files;
  for (const auto& [key, encoded] : kube::PartAt(secret, "/data").items()) {
    std::string text;
    if (absl::Base64Unescape(kube::TextAt(encoded, ""), &text)) files[key] = std::move(text);
  }
  return files;
}

// With the uid, applying it never creates an object.
Desired KeptMetadata(const Cluster& cluster, const kube::Kind& kind, const Json& object) {
  Json metadata_only = Kept(kind, cluster, kube::NameOf(object), cluster.common_labels);
  metadata_only["metadata"]["uid"] = kube::UidOf(object);
  const std::string component = kube::LabelOf(object, kComponentLabel);
  if (component == "meta") AddUserAnnotations(cluster.meta, &metadata_only);
  if (component == "shard") AddUserAnnotations(cluster.shard, &metadata_only);
  return {kind, std::move(metadata_only)};
}

}  // namespace kdb::resources
