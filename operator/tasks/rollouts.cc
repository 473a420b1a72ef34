#include "operator/tasks/rollouts.h"

#include <algorithm>

#include "operator/resources/names.h"
#include "operator/tasks/objects.h"

namespace kdb::tasks {
namespace {

kube::Object ObservedSet(const Scope& scope, uint64_t gid) {
  return Observed(scope, kube::kStatefulSet, resources::ServersName(scope.cluster, gid));
}

// A Deployment does not count a pod that is ending, but that proxy still serves its clients.
bool OldProxyDrains(const Scope& scope) {
  const auto pods = scope.store.Of(kube::kPod, scope.cluster.ns, scope.cluster.name);
  return std::any_of(pods.begin(), pods.end(), [&](const kube::Object& pod) {
    return kube::TextAt(*pod, "/metadata/labels/app.kubernetes.io~1component") == "proxy" &&
           !kube::TextAt(*pod, "/metadata/deletionTimestamp").empty() &&
           kube::TextAt(*pod, "/spec/containers/0/image") != scope.cluster.image;
  });
}

}  // namespace

bool RunsOldTemplate(const Scope& scope, uint64_t gid, const kube::Json& pod) {
  const kube::Object set = ObservedSet(scope, gid);
  if (set == nullptr) return false;
  const std::string wanted = kube::TextAt(*set, "/status/updateRevision");
  const std::string present = kube::TextAt(pod, "/metadata/labels/controller-revision-hash");
  return !wanted.empty() && !present.empty() && wanted != present;
}

std::optional<std::string> PendingRestart(const Scope& scope) {
  for (const Server& server : scope.servers) {
    if (!scope.IsCore(server.gid)) continue;
    if (ObservedSet(scope, server.gid) == nullptr) {
      return resources::ServersName(scope.cluster, server.gid);
    }
    const kube::Object pod = scope.PodOf(server);
    if (pod != nullptr && RunsOldTemplate(scope, server.gid, *pod)) return server.pod;
  }
  std::string name = resources::ProxyName(scope.cluster);
  const kube::Object proxies = Observed(scope, kube::kDeployment, name);
  if (proxies == nullptr || OldProxyDrains(scope) ||
      kube::At<int>(*proxies, "/status/updatedReplicas", 0) <
          kube::At<int>(*proxies, "/status/replicas", 0)) {
    return name;
  }
  return std::nullopt;
}

}  // namespace kdb::tasks
