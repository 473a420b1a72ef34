#include "operator/tasks/rollouts.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/tasks/objects.h"

namespace kdb::tasks {
namespace {

kube::Object ObservedSet(const Scope& scope, uint64_t gid) {
  return Observed(scope, kube::kStatefulSet, resources::ServersName(scope.cluster, gid));
}

kube::Object ProxyDeployment(const Scope& scope) {
  return scope.store.Get(kube::kDeployment, scope.cluster.ns, resources::ProxyName(scope.cluster));
}

std::string StampOf(const kube::Json& object) {
  return kube::AnnotationOf(object, resources::kStampAnnotation);
}

// Returns the stamp that the pods of this owner should have. The owner may be null.
std::string WantedStamp(const Scope& scope, const kube::Object& owner,
                        const std::string& component) {
  if (owner != nullptr && StampOfKeptTemplate(scope, *owner)) {
    return StampOf(kube::PartAt(*owner, "/spec/template"));
  }
  return resources::TemplateStamp(scope.cluster, component);
}

// Pods of release 0.1.0 cannot start without the ConfigMap that has their settings.
bool LacksSettings(const Scope& scope, const kube::Json& owner) {
  const kube::Json& volumes = kube::PartAt(owner, "/spec/template/spec/volumes");
  return std::any_of(volumes.begin(), volumes.end(), [&](const kube::Json& volume) {
    const std::string name = kube::TextAt(volume, "/configMap/name");
    return kube::TextAt(volume, "/name") == "settings" && !name.empty() &&
           scope.store.Get(kube::kConfigMap, scope.cluster.ns, name) == nullptr;
  });
}

// A Deployment does not count a pod that is ending, but that proxy still serves its clients.
bool OldProxyDrains(const Scope& scope) {
  const std::vector<kube::Object> pods = scope.ProxyPods();
  return std::any_of(pods.begin(), pods.end(), [&](const kube::Object& pod) {
    return kube::IsDeleting(*pod) &&
           kube::TextAt(*pod, "/spec/containers/0/image") != scope.cluster.image;
  });
}

bool CountsOldPods(const kube::Json& deployment) {
  return kube::At<int>(deployment, "/status/updatedReplicas", 0) <
         kube::At<int>(deployment, "/status/replicas", 0);
}

}  // namespace

std::optional<std::string> StampOfKeptTemplate(const Scope& scope, const kube::Json& owner) {
  const api::Cluster& cluster = scope.cluster;
  const std::string component = kube::LabelOf(owner, resources::kComponentLabel);
  std::string stamp = StampOf(owner);
  if (stamp == resources::TemplateStamp(cluster, component) || LacksSettings(scope, owner)) {
    return std::nullopt;
  }
  const std::string checksum = "-" + resources::PodChecksum(cluster, component);
  // Release 0.1.0 wrote no stamp. Its template is that of the generation that it saw last.
  if (stamp.empty() && scope.memory.inherited_generation == cluster.generation) {
    stamp = "1" + checksum;
  }
  return stamp.ends_with(checksum) ? std::optional(stamp) : std::nullopt;
}

bool RunsOldTemplate(const Scope& scope, uint64_t gid, const kube::Json& pod) {
  if (StampOf(pod) != WantedStamp(scope, scope.SetOf(gid), resources::ComponentOf(gid)))
    return true;
  // `kubectl rollout restart` changes the revision alone.
  const kube::Object set = ObservedSet(scope, gid);
  if (set == nullptr) return false;
  const std::string wanted = kube::TextAt(*set, "/status/updateRevision");
  const std::string present = kube::LabelOf(pod, "controller-revision-hash");
  return !wanted.empty() && !present.empty() && wanted != present;
}

bool MakesNewPods(const Scope& scope, uint64_t gid) {
  const kube::Object set = ObservedSet(scope, gid);
  return set != nullptr && !kube::IsDeleting(*set) &&
         StampOf(kube::PartAt(*set, "/spec/template")) ==
             WantedStamp(scope, set, resources::ComponentOf(gid));
}

std::optional<std::string> OutdatedPod(const Scope& scope, const Gids& gids) {
  for (const Server& server : scope.servers) {
    const kube::Object pod = gids.contains(server.gid) ? scope.PodOf(server) : nullptr;
    if (pod != nullptr && !kube::IsDeleting(*pod) && RunsOldTemplate(scope, server.gid, *pod)) {
      return server.pod;
    }
  }
  const kube::Object proxies = ProxyDeployment(scope);
  const std::string wanted = WantedStamp(scope, proxies, "proxy");
  for (const kube::Object& pod : scope.ProxyPods()) {
    if (!kube::IsDeleting(*pod) && StampOf(*pod) != wanted) return kube::NameOf(*pod);
  }
  if (proxies != nullptr && CountsOldPods(*proxies)) return kube::NameOf(*proxies);
  return std::nullopt;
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
  if (proxies == nullptr || OldProxyDrains(scope) || CountsOldPods(*proxies)) return name;
  return std::nullopt;
}

std::string ProgressOfRoll(const Scope& scope) {
  const auto outdated = std::ranges::count_if(scope.servers, [&](const Server& server) {
    const kube::Object pod = scope.PodOf(server);
    return pod != nullptr && !kube::IsDeleting(*pod) && RunsOldTemplate(scope, server.gid, *pod);
  });
  // Switching TLS takes several rolls.
  return fmt::format("{} {}", static_cast<int>(scope.pod_tls.step), outdated);
}

}  // namespace kdb::tasks
