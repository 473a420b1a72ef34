#include <fmt/format.h>

#include <algorithm>

#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/storage/claim_deletion.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

using kube::Json;

absl::Status SetFinalizers(Scope& scope, const std::vector<std::string>& finalizers) {
  // The version keeps the patch from undoing what others have done to the list.
  const Json patch{
      {"metadata",
       {{"finalizers", finalizers}, {"resourceVersion", scope.cluster.resource_version}}}};
  return scope.api.Patch(kube::kCluster, scope.cluster.ns, scope.cluster.name, patch).status();
}

// The roles of an earlier release do not allow this call.
absl::StatusOr<bool> IsNamespaceDeleting(const Scope& scope) {
  const absl::StatusOr<Json> home = scope.api.Get(kube::kNamespaceKind, "", scope.cluster.ns);
  if (absl::IsPermissionDenied(home.status()) || absl::IsNotFound(home.status())) return false;
  KDB_RETURN_IF_ERROR(home.status());
  return kube::IsDeleting(*home);
}

// A claim with backups stays, even if somebody gave it the cluster's labels.
std::vector<kube::Object> DoomedObjects(const Scope& scope, const kube::Kind& kind) {
  const api::Cluster& cluster = scope.cluster;
  std::vector<kube::Object> objects = scope.store.Of(kind, cluster.ns, cluster.name);
  std::erase_if(objects, [&](const kube::Object& object) {
    return kind == kube::kVolumeClaim && cluster.IsStoreClaim(kube::NameOf(*object));
  });
  return objects;
}

absl::Status DeleteAll(Scope& scope, const kube::Kind& kind) {
  for (const kube::Object& object : DoomedObjects(scope, kind)) {
    KDB_RETURN_IF_ERROR(kind == kube::kVolumeClaim
                            ? DeleteClaim(scope, *object, ClaimReason::kClusterDeleted).status()
                            : DeleteObject(scope, kind, *object));
  }
  return absl::OkStatus();
}

// `kubectl delete --cascade=orphan` sets a finalizer, which Kubernetes removes once the objects
// have lost their owner. The store may not show that yet.
absl::StatusOr<bool> IsOrphaning(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (std::count(cluster.finalizers.begin(), cluster.finalizers.end(), "orphan") > 0) return true;
  for (const kube::Kind& kind : {kube::kStatefulSet, kube::kService}) {
    const auto live = scope.api.Get(kind, cluster.ns, resources::ServersName(cluster, 0));
    if (absl::IsNotFound(live.status())) continue;
    KDB_RETURN_IF_ERROR(live.status());
    return !IsOwned(cluster, *live) && !kube::IsDeleting(*live);
  }
  return false;
}

// Servers first: while one runs, its volume stays, and while there is a StatefulSet, it makes new
// volumes.
Outcome DeleteData(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (absl::Status s = DeleteAll(scope, kube::kStatefulSet); !s.ok()) return Retry("Deleting", s);
  const auto sets = scope.store.Of(kube::kStatefulSet, cluster.ns, cluster.name);
  if (!sets.empty())
    return Wait("Deleting", "waiting for the StatefulSets to be deleted", OnServers());
  for (const kube::Kind& kind : {kube::kVolumeClaim, kube::kSecret, kube::kConfigMap}) {
    if (absl::Status s = DeleteAll(scope, kind); !s.ok()) return Retry("Deleting", s);
  }
  const size_t volumes = DoomedObjects(scope, kube::kVolumeClaim).size();
  if (volumes == 0) return Done();
  return Wait("Deleting", fmt::format("waiting for {} volumes to be deleted", volumes),
              OnServers(std::to_string(volumes)));
}

}  // namespace

Outcome KeepFinalizer(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  std::vector<std::string> finalizers = cluster.finalizers;
  const auto ours = std::find(finalizers.begin(), finalizers.end(), api::kFinalizer);
  if (!cluster.deleting) {
    // Retain leaves nothing to do, and a finalizer would hold a deletion while no operator runs.
    if ((ours != finalizers.end()) == cluster.delete_data) return Done();
    if (cluster.delete_data) {
      // A deleted namespace takes the data with it, and the operator may lose its rights there.
      const absl::StatusOr<bool> ends = IsNamespaceDeleting(scope);
      if (!ends.ok()) return ApiError(ends.status());
      if (*ends) return Done();
      finalizers.emplace_back(api::kFinalizer);
    } else {
      finalizers.erase(ours);
    }
    absl::Status status = SetFinalizers(scope, finalizers);
    // After a conflict, the newer object starts another pass.
    return status.ok() || absl::IsAborted(status) ? Done() : ApiError(status);
  }
  if (ours == finalizers.end())
    return Wait("Deleting", "waiting for other controllers to remove their finalizers",
                OnServers());
  if (cluster.delete_data) {
    const absl::StatusOr<bool> orphaning = IsOrphaning(scope);
    if (!orphaning.ok()) return Retry("Deleting", orphaning.status());
    if (Outcome outcome = *orphaning ? Done() : DeleteData(scope); !outcome.done()) return outcome;
  }
  finalizers.erase(ours);
  absl::Status status = SetFinalizers(scope, finalizers);
  if (!status.ok() && !absl::IsNotFound(status)) return Retry("Deleting", status);
  return Wait("Deleting", "Kubernetes is deleting the cluster's objects", OnServers());
}

}  // namespace kdb::tasks
