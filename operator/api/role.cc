#include "operator/api/role.h"

#include "absl/strings/ascii.h"

namespace kdb::api {
namespace {

// Clusters have their ids in lower case.
std::string ClusterIdAt(const kube::Json& spec, const char* pointer) {
  return absl::AsciiStrToLower(absl::StripAsciiWhitespace(kube::TextAt(spec, pointer)));
}

std::optional<Promotion> ParsePromotion(const kube::Json& spec) {
  Promotion promotion{.cluster_id = ClusterIdAt(spec, "/clusterID"),
                      .allow_stale = kube::At<bool>(spec, "/allowStale", false)};
  const std::string mode = kube::TextAt(spec, "/mode");
  if (mode == "Forced") {
    promotion.mode = Promotion::Mode::kForced;
  } else if (mode == "Drill") {
    promotion.mode = Promotion::Mode::kDrill;
  } else if (mode != "Planned") {
    return std::nullopt;
  }
  return promotion;
}

}  // namespace

std::optional<Standby> ParseStandby(const kube::Json& spec) {
  Standby standby{.pods = ParseBackupPods(spec),
                  .primary = ClusterIdAt(spec, "/clusterID"),
                  .fence_store = kube::TextAt(spec, "/fenceStore/url"),
                  .fence_region = kube::TextAt(spec, "/fenceStore/region"),
                  .promotion = ParsePromotion(kube::PartAt(spec, "/promote"))};
  if (!standby.pods.store.IsSet()) return std::nullopt;
  return standby;
}

std::optional<Demotion> ParseDemotion(const kube::Json& spec) {
  Demotion demotion{ClusterIdAt(spec, "/clusterID"), ClusterIdAt(spec, "/successor")};
  if (demotion.cluster_id.empty()) return std::nullopt;
  return demotion;
}

}  // namespace kdb::api
