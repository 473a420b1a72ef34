#include "operator/tasks/volumes.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "operator/resources/names.h"
#include "operator/resources/quantity.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

bool IsBound(const kube::Json& claim) { return kube::TextAt(claim, "/status/phase") == "Bound"; }

uint64_t RequestOf(const kube::Json& claim) {
  return resources::BytesOf(kube::PartAt(claim, "/spec/resources/requests/storage")).value_or(0);
}

uint64_t CapacityOf(const kube::Json& claim) {
  return resources::BytesOf(kube::PartAt(claim, "/status/capacity/storage")).value_or(0);
}

Outcome NotGrown(const kube::Json& claim, const std::string& size, std::string_view why) {
  return Fail("VolumeNotGrown",
              fmt::format("volume {} cannot grow to {}: {}", kube::NameOf(claim), size, why));
}

Outcome AwaitGrowth(const kube::Json& claim, const std::string& size) {
  for (const char* type : {"ControllerResizeError", "NodeResizeError"}) {
    const kube::Json& error = kube::ConditionOf(claim, type);
    if (!error.is_null()) return NotGrown(claim, size, kube::TextAt(error, "/message"));
  }
  const bool offline = !kube::ConditionOf(claim, "FileSystemResizePending").is_null();
  return Wait("GrowingVolumes",
              fmt::format("volume {} grows from {} to {}{}", kube::NameOf(claim),
                          kube::TextAt(claim, "/status/capacity/storage"), size,
                          offline ? "; if that does not end, delete its pod" : ""));
}

// Kubernetes resizes a claim only once it is bound. A volume may be larger than its claim asked
// for.
Outcome GrowVolume(Scope& scope, const kube::Json& claim, const std::string& size) {
  const uint64_t wanted = resources::ParseQuantity(size).value_or(0);
  if (!IsBound(claim) || kube::IsDeleting(claim) || CapacityOf(claim) >= wanted) return Done();
  if (RequestOf(claim) < wanted) {
    const kube::Json patch{{"spec", {{"resources", {{"requests", {{"storage", size}}}}}}}};
    const absl::Status status =
        scope.api.Patch(kube::kVolumeClaim, scope.cluster.ns, kube::NameOf(claim), patch).status();
    if (absl::IsPermissionDenied(status) || absl::IsInvalidArgument(status)) {
      return NotGrown(claim, size, std::string(status.message()));
    }
    if (!status.ok()) return ApiError(status);
  }
  return AwaitGrowth(claim, size);
}

// After a size was lowered, a claim that never got a volume still asks for the old one.
Outcome DeleteOversizeClaims(Scope& scope, uint64_t gid, uint64_t wanted) {
  for (const Server* server : scope.Group(gid)) {
    const kube::Object claim = scope.ClaimOf(*server);
    if (claim == nullptr || RequestOf(*claim) <= wanted) continue;
    const bool empty = kube::TextAt(*claim, "/status/phase") == "Pending" &&
                       kube::TextAt(*claim, "/spec/volumeName").empty() &&
                       kube::PartAt(*claim, "/spec/dataSourceRef").is_null();
    if (!empty) continue;
    if (absl::Status s = DeleteObject(scope, kube::kVolumeClaim, *claim); !s.ok())
      return ApiError(s);
  }
  return Done();
}

// A claim template cannot change. So the StatefulSet is deleted without its pods, and the next one
// adopts them.
Outcome RenewClaimTemplate(Scope& scope, uint64_t gid, uint64_t wanted) {
  const kube::Object set = scope.SetOf(gid);
  if (set == nullptr || !IsOwned(scope.cluster, *set)) return Done();
  if (RequestOf(kube::PartAt(*set, "/spec/volumeClaimTemplates/0")) == wanted) {
    return DeleteOversizeClaims(scope, gid, wanted);
  }
  // Without a catalog, only the StatefulSets tell which groups there are.
  if (!scope.catalog && !scope.cluster_id.empty()) return Done();
  // Its successor could be refused too.
  if (!MakesNewPods(scope, gid)) return Done();
  const absl::Status status = DeleteObject(scope, kube::kStatefulSet, *set, {.orphan = true});
  if (!status.ok()) return ApiError(status);
  return Wait("GrowingVolumes",
              fmt::format("StatefulSet {} is made anew around its pods", kube::NameOf(*set)));
}

Outcome GrowGroup(Scope& scope, uint64_t gid) {
  const std::string& size = scope.cluster.ServersOf(gid).storage_size;
  const std::optional<uint64_t> wanted = resources::ParseQuantity(size);
  if (!wanted) return Done();
  Outcome worst;
  for (const Server* server : scope.Group(gid)) {
    const kube::Object claim = scope.ClaimOf(*server);
    if (claim != nullptr) KeepWorse(GrowVolume(scope, *claim, size), &worst);
  }
  return worst.done() ? RenewClaimTemplate(scope, gid, *wanted) : worst;
}

}  // namespace

uint64_t GrantedBytes(const Scope& scope, const std::string& component) {
  uint64_t most = 0;
  for (const kube::Object& claim :
       scope.store.Of(kube::kVolumeClaim, scope.cluster.ns, scope.cluster.name)) {
    if (kube::LabelOf(*claim, resources::kComponentLabel) != component) continue;
    most = std::max(most, std::min(RequestOf(*claim), CapacityOf(*claim)));
  }
  return most;
}

Outcome GrowVolumes(Scope& scope) {
  if (scope.cluster.hibernate) return Done();  // a file system grows only under a pod
  Outcome worst = GrowGroup(scope, 0);
  for (uint64_t gid : scope.roster.core) {
    if (!scope.outage.IsGivenUp(gid)) KeepWorse(GrowGroup(scope, gid), &worst);
  }
  return worst;
}

}  // namespace kdb::tasks
