#include "operator/simulation/admission.h"

#include <fmt/format.h>

#include "operator/resources/quantity.h"

namespace kdb::simulation {

absl::Status CheckStorageChange(const Json& before, const Json& after) {
  if (kube::At<bool>(before, "/spec/moveMembers", false) ||
      kube::At<bool>(after, "/spec/moveMembers", false)) {
    return absl::OkStatus();
  }
  for (const char* part : {"meta", "shards"}) {
    const std::string storage = fmt::format("/spec/{}/storage", part);
    const Json& old = kube::PartAt(before, storage.c_str());
    const Json& now = kube::PartAt(after, storage.c_str());
    if (kube::TextAt(old, "/className") != kube::TextAt(now, "/className")) {
      return absl::InvalidArgumentError("volumes cannot change their storage class");
    }
    const auto size = resources::BytesOf(kube::PartAt(now, "/size"));
    const auto floor =
        resources::BytesOf(kube::PartAt(before, fmt::format("/status/storage/{}", part).c_str()));
    if (size < resources::BytesOf(kube::PartAt(old, "/size")) && (!floor || size < floor)) {
      return absl::InvalidArgumentError("volumes cannot shrink");
    }
  }
  return absl::OkStatus();
}

absl::Status Admit(const kube::Kind& kind, const Json& before, const Json& after) {
  if (before.is_null()) return absl::OkStatus();
  const auto changes = [&](const char* field) {
    return kube::PartAt(before, field) != kube::PartAt(after, field);
  };
  if (kind == kube::kCluster) return CheckStorageChange(before, after);
  if (kind == kube::kStatefulSet && changes("/spec/volumeClaimTemplates")) {
    return absl::InvalidArgumentError("updates to volumeClaimTemplates are forbidden");
  }
  if (kind == kube::kVolumeClaim && changes("/spec/resources") &&
      kube::TextAt(before, "/spec/storageClassName") != kNetworkClass) {
    return absl::PermissionDeniedError("the storageclass must support resize");
  }
  return absl::OkStatus();
}

}  // namespace kdb::simulation
