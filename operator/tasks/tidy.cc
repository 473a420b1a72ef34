// Housekeeping that no client waits for.
#include <string>

#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

bool IsMounted(const Scope& scope, const std::string& config_map) {
  for (const kube::Kind& kind : {kube::kPod, kube::kStatefulSet, kube::kDeployment}) {
    for (const kube::Object& user : scope.store.Of(kind, scope.cluster.ns, scope.cluster.name)) {
      const char* volumes = kind == kube::kPod ? "/spec/volumes" : "/spec/template/spec/volumes";
      for (const kube::Json& volume : kube::PartAt(*user, volumes)) {
        if (kube::TextAt(volume, "/configMap/name") == config_map) return true;
      }
    }
  }
  return false;
}

// Pods of release 0.1.0 read their settings from ConfigMaps, which stay as they are while in use.
Outcome DeleteUnusedSettings(Scope& scope) {
  for (const char* component : {"meta", "shard", "proxy"}) {
    const std::string name = scope.cluster.name + "-" + component;
    const kube::Object settings = scope.store.Get(kube::kConfigMap, scope.cluster.ns, name);
    if (settings == nullptr || !IsOwned(scope.cluster, *settings) || IsMounted(scope, name))
      continue;
    if (absl::Status s = DeleteObject(scope, kube::kConfigMap, *settings); !s.ok())
      return ApiError(s);
  }
  return Done();
}

}  // namespace

Outcome TidyObjects(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  Outcome worst = DeleteUnusedSettings(scope);
  const auto mark = [&](const kube::Kind& kind, const kube::Object& object) {
    if (object == nullptr || kube::IsDeleting(*object)) return;
    KeepWorse(ApplyMetadata(scope, resources::KeptMetadata(cluster, kind, *object)), &worst);
  };
  mark(kube::kSecret, scope.store.Get(kube::kSecret, cluster.ns, cluster.name + "-auth"));
  mark(kube::kSecret,
       scope.store.Get(kube::kSecret, cluster.ns, resources::AuthorityName(cluster)));
  mark(kube::kConfigMap,
       scope.store.Get(kube::kConfigMap, cluster.ns, resources::IdentityName(cluster)));
  for (const kube::Object& claim : scope.store.Of(kube::kVolumeClaim, cluster.ns, cluster.name)) {
    mark(kube::kVolumeClaim, claim);
  }
  return worst;
}

}  // namespace kdb::tasks
