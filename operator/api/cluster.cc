#include "operator/api/cluster.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "pkg/base/status.h"

namespace kdb::api {
namespace {

using kube::At;
using kube::PartAt;
using kube::TextAt;

constexpr int kMostShardGroups = 1024;  // one for each slot

Json ObjectAt(const Json& object, const char* pointer) {
  const Json& part = PartAt(object, pointer);
  return part.is_object() ? part : Json::object();
}

PodTemplate ParsePods(const Json& spec) {
  return {.labels = ObjectAt(spec, "/podTemplate/labels"),
          .annotations = ObjectAt(spec, "/podTemplate/annotations"),
          .spec = ObjectAt(spec, "/podTemplate/spec")};
}

Servers ParseServers(const Json& spec, const std::string& default_size) {
  return {.replicas = At<int>(spec, "/replicas", 3),
          .storage_size = At<std::string>(spec, "/storage/size", default_size),
          .storage_max_size = TextAt(spec, "/storage/maxSize"),
          .storage_class = TextAt(spec, "/storage/className"),
          .storage_annotations = ObjectAt(spec, "/storage/annotations"),
          .resources = ObjectAt(spec, "/resources"),
          .pods = ParsePods(spec)};
}

Json ServiceFields(const Json& service) {
  Json fields = Json::object();
  for (const char* name :
       {"loadBalancerSourceRanges", "loadBalancerClass", "ipFamilyPolicy", "ipFamilies",
        "externalTrafficPolicy", "internalTrafficPolicy", "trafficDistribution"}) {
    if (service.contains(name) && !service[name].empty()) fields[name] = service[name];
  }
  return fields;
}

Proxies ParseProxies(const Json& spec) {
  return {.replicas = At<int>(spec, "/replicas", 2),
          .max_unavailable = At<int>(spec, "/maxUnavailable", 0),
          .resources = ObjectAt(spec, "/resources"),
          .pods = ParsePods(spec),
          .service_type = At<std::string>(spec, "/service/type", "ClusterIP"),
          .service_annotations = ObjectAt(spec, "/service/annotations"),
          .node_port = At<int>(spec, "/service/nodePort", 0),
          .service_fields = ServiceFields(PartAt(spec, "/service"))};
}

NetworkPolicy ParseNetworkPolicy(const Json& spec) {
  const Json& enabled = PartAt(spec, "/enabled");
  return {.enabled = enabled.is_boolean() ? std::optional(enabled.get<bool>()) : std::nullopt,
          .allow_from = PartAt(spec, "/allowFrom"),
          .clients_from = PartAt(spec, "/clientsFrom"),
          .metrics_from = PartAt(spec, "/metricsFrom")};
}

absl::Status ParseDelay(const Json& spec, Cluster* cluster) {
  const auto text = At<std::string>(spec, "/replacementDelay", "10m");
  if (text == "Never") return absl::OkStatus();
  absl::Duration delay;
  if (!absl::ParseDuration(text, &delay)) {
    return absl::InvalidArgumentError("spec.replacementDelay is not a duration");
  }
  cluster->replacement_delay = absl::ToChronoMilliseconds(delay);
  return absl::OkStatus();
}

// Returns spec.tls with the last explicit value of each switch that it omits. Helm and kubectl
// apply remove a field that the user forgets, and that must not turn TLS off. These fields must
// have no default in the CRD or the chart, because a default looks like an explicit value.
Json KeepDeclaredTls(const Json& object, Tls* tls) {
  Json spec = ObjectAt(object, "/spec/tls");
  const Json before = ObjectAt(object, "/status/declaredTLS");
  for (const char* field : {"cluster", "clients", "clientCASecretName"}) {
    if (!spec.contains(field) && before.contains(field)) {
      spec[field] = before[field];
      tls->kept_fields.emplace_back(field);
    }
    if (spec.contains(field) && spec[field] != "") tls->declared[field] = spec[field];
  }
  return spec;
}

absl::Status ParseTls(const Json& object, Tls* tls) {
  const Json spec = KeepDeclaredTls(object, tls);
  const Json& cluster = PartAt(spec, "/cluster");
  if (cluster.is_boolean()) tls->cluster = cluster.get<bool>();
  const std::string clients = TextAt(spec, "/clients");
  if (clients == "Disabled") tls->clients = ClientTls::kDisabled;
  if (clients == "Optional") tls->clients = ClientTls::kOptional;
  if (clients == "Required") tls->clients = ClientTls::kRequired;
  for (const Json& host : PartAt(spec, "/hosts")) tls->hosts.push_back(TextAt(host, ""));
  tls->ca_generation = At<int64_t>(spec, "/caGeneration", 0);
  absl::Duration overlap;
  if (!absl::ParseDuration(At<std::string>(spec, "/clientOverlap", "720h"), &overlap)) {
    return absl::InvalidArgumentError("spec.tls.clientOverlap is not a duration");
  }
  tls->client_overlap = absl::ToChronoSeconds(overlap);
  const Json secrets = ObjectAt(spec, "/clusterSecrets");
  if (!secrets.empty()) {
    for (const char* role : kTlsRoles) tls->role_secrets[role] = secrets.value(role, "");
  }
  tls->backup_secret = TextAt(secrets, "/backup");
  tls->trust_secret = TextAt(secrets, "/trust");
  tls->clients_secret = TextAt(spec, "/clientsSecretName");
  tls->client_ca_secret = TextAt(spec, "/clientCASecretName");
  return absl::OkStatus();
}

Placement ParsePlacement(const std::string& text) {
  if (text == "Zones") return Placement::kZones;
  return text == "Nodes" ? Placement::kNodes : Placement::kPreferred;
}

void ParseArchitectures(Cluster* cluster) {
  for (const PodTemplate* pods : {&cluster->pods, &cluster->shard.pods}) {
    const Json& selector = PartAt(pods->spec, "/nodeSelector");
    if (selector.contains(kArchitectureLabel))
      cluster->architecture = TextAt(selector[kArchitectureLabel], "");
  }
  for (const auto& [key, name] : PartAt(cluster->status, "/architectures").items()) {
    uint64_t gid = 0;
    if (absl::SimpleAtoi(key, &gid)) cluster->architectures[gid] = TextAt(name, "");
  }
}

void ParseMetadata(const Json& object, Cluster* cluster) {
  cluster->name = kube::NameOf(object);
  cluster->ns = kube::NamespaceOf(object);
  cluster->uid = TextAt(object, "/metadata/uid");
  cluster->created = TextAt(object, "/metadata/creationTimestamp");
  cluster->resource_version = TextAt(object, "/metadata/resourceVersion");
  cluster->generation = At<int64_t>(object, "/metadata/generation", 0);
  cluster->deleting = !TextAt(object, "/metadata/deletionTimestamp").empty();
  for (const Json& finalizer : PartAt(object, "/metadata/finalizers")) {
    cluster->finalizers.push_back(finalizer.get<std::string>());
  }
}

}  // namespace

const Servers& Cluster::ServersOf(uint64_t gid) const {
  if (gid == 0) return meta;
  const auto grown = grown_groups.find(gid);
  return grown == grown_groups.end() ? shard : grown->second;
}

bool Cluster::HasOtherArchitecture(uint64_t gid) const {
  return !architecture.empty() && architectures.contains(gid) &&
         architectures.at(gid) != architecture;
}

bool Cluster::IsStoreClaim(const std::string& claim) const {
  return (backup && claim == backup->pods.store.claim) ||
         (restore && claim == restore->pods.store.claim) ||
         (standby && claim == standby->pods.store.claim);
}

absl::StatusOr<Cluster> ParseCluster(const Json& object) {
  Cluster cluster;
  ParseMetadata(object, &cluster);
  const Json& spec = PartAt(object, "/spec");
  cluster.image = TextAt(spec, "/image");
  if (cluster.name.empty() || cluster.image.empty()) {
    return absl::InvalidArgumentError("spec.image is missing");
  }
  cluster.pull_policy = TextAt(spec, "/imagePullPolicy");
  cluster.meta = ParseServers(PartAt(spec, "/meta"), "1Gi");
  cluster.shard_groups = At<int>(spec, "/shards/count", 1);
  if (cluster.shard_groups < 1 || cluster.shard_groups > kMostShardGroups) {
    return absl::InvalidArgumentError("spec.shards.count must be between 1 and 1024");
  }
  cluster.allow_cross_group = At<bool>(spec, "/shards/allowCrossGroup", false);
  cluster.balance_leaders = At<bool>(spec, "/shards/balanceLeaders", true);
  cluster.leader_zone = TextAt(spec, "/shards/leaderZone");
  cluster.sharing = ParseSharing(object);
  cluster.shard = ParseServers(PartAt(spec, "/shards"), "10Gi");
  cluster.proxy = ParseProxies(PartAt(spec, "/proxy"));
  cluster.auth = !At<bool>(spec, "/auth/disabled", false);
  cluster.auth_secret = TextAt(spec, "/auth/secretName");
  cluster.auth_key = cluster.auth_secret.empty()
                         ? kPasswordKey
                         : At<std::string>(spec, "/auth/secretKey", kPasswordKey);
  cluster.users_secret = TextAt(spec, "/auth/usersSecretName");
  cluster.proxy_admin = At<bool>(spec, "/auth/proxyAdmin", true);
  cluster.meta_config = ObjectAt(spec, "/config/meta");
  cluster.kv_config = ObjectAt(spec, "/config/kv");
  cluster.proxy_config = ObjectAt(spec, "/config/proxy");
  cluster.pods = ParsePods(spec);
  cluster.common_labels = ObjectAt(spec, "/commonLabels");
  cluster.common_annotations = ObjectAt(spec, "/commonAnnotations");
  cluster.network_policy = ParseNetworkPolicy(PartAt(spec, "/networkPolicy"));
  KDB_RETURN_IF_ERROR(ParseTls(object, &cluster.tls));
  KDB_ASSIGN_OR_RETURN(cluster.backup, ParseBackup(PartAt(spec, "/backup")));
  cluster.restore = ParseRestore(PartAt(spec, "/restore"));
  cluster.standby = ParseStandby(PartAt(spec, "/standby"));
  cluster.stands_by = cluster.standby && !At<bool>(object, "/status/standby/promoted", false);
  cluster.demotion = ParseDemotion(PartAt(spec, "/demote"));
  cluster.live_import = ParseImport(PartAt(spec, "/import"));
  cluster.rescue = ParseRescue(spec);
  KDB_RETURN_IF_ERROR(ParseDelay(spec, &cluster));
  cluster.move_members = At<bool>(spec, "/moveMembers", false);
  cluster.placement = ParsePlacement(TextAt(spec, "/placement"));
  cluster.disruption_budgets = At<bool>(spec, "/disruptionBudgets", true);
  cluster.unhealthy_eviction = TextAt(spec, "/unhealthyPodEvictionPolicy");
  cluster.hibernate = At<bool>(spec, "/hibernate", false);
  cluster.paused = At<bool>(spec, "/paused", false);
  cluster.delete_data = TextAt(spec, "/deletionPolicy") == "Delete";
  cluster.cluster_id = TextAt(object, "/status/clusterID");
  cluster.scaling = TextAt(object, "/status/scaling/reason");
  cluster.status = ObjectAt(object, "/status");
  ParseArchitectures(&cluster);
  return cluster;
}

}  // namespace kdb::api
