// People make claims by hand for volumes that they have kept. The operator watches only objects
// with its labels, so it would neither grow such a claim nor see its deletion.
#include <fmt/format.h>

#include "operator/resources/names.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// A server that reports the cluster's id shows that its volume is ours.
bool NeedsAdoption(const Scope& scope, const Server& server) {
  // If the identity was lost, a later task records the id of the catalog.
  const std::string id =
      scope.cluster_id.empty() && scope.catalog ? scope.catalog->cluster_id() : scope.cluster_id;
  return server.status && !id.empty() && server.status->cluster_id() == id &&
         scope.ClaimOf(server) == nullptr &&
         !scope.cluster.IsStoreClaim(resources::ClaimName(server.pod));
}

}  // namespace

Outcome AdoptClaims(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  Outcome worst;
  for (const Server& server : scope.servers) {
    if (!NeedsAdoption(scope, server)) continue;
    const std::string name = resources::ClaimName(server.pod);
    kube::Json patch;
    patch["metadata"]["labels"] =
        resources::Labels(cluster, resources::ComponentOf(server.gid), server.gid);
    const absl::Status status =
        scope.api.Patch(kube::kVolumeClaim, cluster.ns, name, patch).status();
    if (absl::IsNotFound(status)) continue;
    if (!status.ok()) return ApiError(status);
    KeepWorse(
        Wait("AdoptingClaims", fmt::format("adding the operator's labels to the PVC {}", name),
             {kube::kVolumeClaim, name}),
        &worst);
  }
  return worst;
}

}  // namespace kdb::tasks
