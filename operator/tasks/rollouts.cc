#include "operator/tasks/rollouts.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/resources/tls.h"
#include "operator/tasks/restarting/templates.h"

namespace kdb::tasks {
namespace {

kube::Object ProxyDeployment(const Scope& scope) {
  return scope.store.Get(kube::kDeployment, scope.cluster.ns, resources::ProxyName(scope.cluster));
}

// Returns the stamp that the pods of this owner should have. The owner may be null. A kept template
// may have no stamp.
std::string WantedStamp(const Scope& scope, const kube::Object& owner,
                        const std::string& component) {
  const bool is_kept = owner != nullptr && StampOfKeptTemplate(scope, *owner);
  return is_kept ? StampOf(RestingTemplate(*owner))
                 : resources::TemplateStamp(scope.cluster, component);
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

std::string StampOf(const kube::Json& object) {
  return kube::AnnotationOf(object, resources::kStampAnnotation);
}

std::optional<std::string> StampOfKeptTemplate(const Scope& scope, const kube::Json& owner) {
  const api::Cluster& cluster = scope.cluster;
  const std::string component = kube::LabelOf(owner, resources::kComponentLabel);
  std::string stamp = StampOf(owner);
  if (stamp == resources::TemplateStamp(cluster, component)) return std::nullopt;
  const std::string checksum = "-" + resources::PodChecksum(cluster, component);
  // The spec's template may select only the nodes of the group that replaces this one.
  if (!stamp.empty() && cluster.HasOtherArchitecture(GroupOfObject(owner)) &&
      resources::TlsOf(RestingTemplate(owner)).step == scope.pod_tls.step) {
    return stamp;
  }
  return stamp.ends_with(checksum) ? std::optional(stamp) : std::nullopt;
}

bool RunsOldTemplate(const Scope& scope, uint64_t gid, const kube::Json& pod) {
  const std::string component = resources::ComponentOf(gid);
  const kube::Object set = scope.SetOf(gid);
  // A StatefulSet that is being recreated keeps the style of its pods.
  if (set == nullptr) {
    return !StampOf(pod).empty() &&
           !StampOf(pod).ends_with(resources::PodChecksum(scope.cluster, component));
  }
  const std::string mark = kube::AnnotationOf(kube::PartAt(*set, "/spec/template"), kRestartMark);
  return StampOf(pod) != WantedStamp(scope, set, component) ||
         (!mark.empty() && mark != kube::AnnotationOf(pod, kRestartMark));
}

bool MakesNewPods(const Scope& scope, uint64_t gid) {
  const kube::Object set = scope.SetOf(gid);
  return set != nullptr && !kube::IsDeleting(*set) &&
         kube::PartAt(*set, "/status/observedGeneration") ==
             kube::PartAt(*set, "/metadata/generation");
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
    const kube::Object pod = scope.PodOf(server);
    if (pod != nullptr && RunsOldTemplate(scope, server.gid, *pod)) return server.pod;
  }
  const kube::Object proxies = ProxyDeployment(scope);
  if (proxies == nullptr) return std::nullopt;
  const bool restarts = OldProxyDrains(scope) || OutdatedPod(scope, {});
  return restarts ? std::optional(kube::NameOf(*proxies)) : std::nullopt;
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
