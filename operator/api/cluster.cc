#include "operator/api/cluster.h"

#include <algorithm>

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

Servers ParseServers(const Json& spec, const std::string& default_size) {
  return {.replicas = At<int>(spec, "/replicas", 3),
          .storage_size = At<std::string>(spec, "/storage/size", default_size),
          .storage_class = TextAt(spec, "/storage/className"),
          .resources = ObjectAt(spec, "/resources")};
}

Proxies ParseProxies(const Json& spec) {
  return {.replicas = At<int>(spec, "/replicas", 2),
          .resources = ObjectAt(spec, "/resources"),
          .service_type = At<std::string>(spec, "/service/type", "ClusterIP"),
          .service_annotations = ObjectAt(spec, "/service/annotations")};
}

void ParseMetadata(const Json& object, Cluster* cluster) {
  cluster->name = kube::NameOf(object);
  cluster->ns = kube::NamespaceOf(object);
  cluster->uid = TextAt(object, "/metadata/uid");
  cluster->generation = At<int64_t>(object, "/metadata/generation", 0);
  cluster->deleting = !TextAt(object, "/metadata/deletionTimestamp").empty();
  for (const Json& finalizer : PartAt(object, "/metadata/finalizers")) {
    cluster->finalizers.push_back(finalizer.get<std::string>());
  }
}

}  // namespace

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
  cluster.shard = ParseServers(PartAt(spec, "/shards"), "10Gi");
  cluster.proxy = ParseProxies(PartAt(spec, "/proxy"));
  cluster.auth = !At<bool>(spec, "/auth/disabled", false);
  cluster.auth_secret = TextAt(spec, "/auth/secretName");
  cluster.meta_config = ObjectAt(spec, "/config/meta");
  cluster.kv_config = ObjectAt(spec, "/config/kv");
  cluster.proxy_config = ObjectAt(spec, "/config/proxy");
  cluster.pod_labels = ObjectAt(spec, "/podTemplate/labels");
  cluster.pod_annotations = ObjectAt(spec, "/podTemplate/annotations");
  cluster.pod_spec = ObjectAt(spec, "/podTemplate/spec");
  cluster.paused = At<bool>(spec, "/paused", false);
  cluster.delete_data = TextAt(spec, "/deletionPolicy") == "Delete";
  cluster.cluster_id = TextAt(object, "/status/clusterID");
  cluster.scaling = TextAt(object, "/status/scaling/reason");
  cluster.status = ObjectAt(object, "/status");
  return cluster;
}

}  // namespace kdb::api
