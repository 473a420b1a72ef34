// A server refuses data of a feature version that its release lacks, and members that are too old.
// If spec.image names such a release, the whole pass works with the last image that has served the
// data. This is also the only place that checks the floor.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/tasks/images.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/restarting/templates.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::tasks {
namespace {

constexpr char kOwnTagAdvice[] =
    "If the tag is your own number, name the image by its digest alone";

// Only meta's leader overrules the last status, because a follower's catalog may be old. Shard
// groups count too: a recovered meta group may be behind them.
shard::FeatureVersions VersionsOfData(const Scope& scope) {
  const uint32_t meta = scope.catalog ? scope.catalog->apply_level() : 0;
  uint32_t groups =
      scope.moves ? 0 : kube::At<uint32_t>(scope.cluster.status, "/featureVersion", 0);
  for (const Server& server : scope.servers) {
    if (server.gid == 0 || !server.status) continue;
    if (server.status->cluster_id() != scope.cluster_id) continue;
    groups = std::max(groups, server.status->apply_level());
  }
  if (!shard::Supports(0, meta, shard::kFloor) && !shard::Supports(1, groups, shard::kFloor)) {
    return {};
  }
  return shard::Newer(shard::ReleaseAtMeta(meta), shard::ReleaseAtGroups(groups));
}

// Returns meta's ready pods with the newest release, if that release reads the data. The upgrade
// may still be finalized early in a rollback, so an older server proves nothing.
std::vector<kube::Object> MetaPodsOfNewestRelease(const Scope& scope) {
  uint32_t newest = scope.versions.meta;
  for (const Server* server : scope.Group(0)) {
    if (server->status) newest = std::max(newest, server->status->known_apply_level());
  }
  std::vector<kube::Object> pods;
  for (const Server* server : scope.Group(0)) {
    if (!server->status || server->status->known_apply_level() < newest) continue;
    kube::Object pod = scope.PodOf(*server);
    if (pod != nullptr && IsReady(*pod)) pods.push_back(std::move(pod));
  }
  return pods;
}

std::string ImageOfMeta(const kube::Json& pod) {
  for (const kube::Json& container : kube::PartAt(pod, "/spec/containers")) {
    if (kube::TextAt(container, "/name") == resources::ContainerName(0)) {
      return kube::TextAt(container, "/image");
    }
  }
  return "";
}

// Meta restarts last, so its image has worked in the shard groups too. A pod's own image comes
// late: admission may have renamed the image, and a new name would restart all pods.
absl::StatusOr<std::string> FindWorkingImage(const Scope& scope) {
  const std::vector<kube::Object> pods = MetaPodsOfNewestRelease(scope);
  std::string of_template;
  if (const kube::Object set = scope.SetOf(0)) {
    const kube::Json& wanted = kube::PartAt(*set, "/spec/template");
    const std::string stamp = kube::AnnotationOf(wanted, resources::kStampAnnotation);
    of_template = ImageOfMeta(wanted);
    for (const kube::Object& pod : pods) {
      if (kube::AnnotationOf(*pod, resources::kStampAnnotation) == stamp) return of_template;
    }
  }
  std::string recorded = kube::TextAt(scope.cluster.status, "/workingImage");
  if (!recorded.empty()) return recorded;
  if (pods.empty()) return IsTaggedBefore(of_template, scope.versions.release) ? "" : of_template;
  // The store has only the first container, which may be a sidecar.
  KDB_ASSIGN_OR_RETURN(const kube::Json pod,
                       scope.api.Get(kube::kPod, scope.cluster.ns, kube::NameOf(*pods.front())));
  return ImageOfMeta(pod);
}

// Returns the image with which a lost meta pod would return. Empty: the cluster is stopped.
std::string RunningImage(const Scope& scope) {
  const kube::Object set = scope.SetOf(0);
  if (set == nullptr) return kube::TextAt(scope.cluster.status, "/workingImage");
  return kube::At<int>(*set, "/spec/replicas", 0) == 0 ? "" : ImageOfMeta(RestingTemplate(*set));
}

// For data that is not known to have reached the floor. A new cluster is below the floor for a
// moment, and so is old data that this release has just opened.
bool StaysBelowFloor(const Scope& scope) {
  if (scope.roster.founding) return false;
  if (!scope.catalog) return scope.cluster.status.contains("workingImage");
  return std::ranges::any_of(scope.Group(0), [](const Server* server) {
    return server->status &&
           !shard::Supports(0, server->status->known_apply_level(), shard::kFinalized);
  });
}

Outcome UpgradeNeeded(const Scope& scope) {
  const absl::Status below = shard::CheckFloor(0, scope.catalog ? scope.catalog->apply_level() : 0);
  return Fail(
      kUpgradeNeeded,
      fmt::format("{0}. On Kubernetes, set spec.image to release {1}, wait for the rolling "
                  "restart, and run `kubectl -n {2} exec {3} -- kdbctl upgrade finalize --yes`. "
                  "Or set spec.hibernate to true, wait until no pod is left, and wake the cluster "
                  "with the new image",
                  std::string(below.message()), shard::kFloor.release, scope.cluster.ns,
                  resources::PodName(scope.cluster, 0, 0)));
}

// A server of this release would stay out of its group, and a proxy would serve nothing. A stopped
// cluster may get any image.
void ChooseImageBelowFloor(Scope& scope) {
  scope.working_image = RunningImage(scope);
  if (scope.working_image.empty()) return;
  scope.floor = UpgradeNeeded(scope);
  // If the old servers have a high tag, the tags are the user's own numbers.
  if (IsTaggedSince(scope.image, shard::kFinalized.release) &&
      !IsTaggedSince(scope.working_image, shard::kFinalized.release)) {
    scope.refused_image = std::exchange(scope.image, scope.working_image);
  }
}

// There is no working image to go on with. A tag such as v0.1 may be the user's own number.
Outcome CheckImageOfNewCluster(const Scope& scope) {
  if (scope.cluster.deleting ||
      !IsTaggedBefore(scope.image, shard::kFloor.release, /*least_numbers=*/3)) {
    return Done();
  }
  return Fail("ImageTooOld",
              fmt::format("the tag of {0} names a release before {1}, so the cluster is not "
                          "created. Set spec.image to release {1} or later. {2}",
                          scope.image, shard::kFloor.release, kOwnTagAdvice));
}

}  // namespace

Outcome ChooseImage(Scope& scope) {
  scope.versions = VersionsOfData(scope);
  if (scope.versions.release.empty()) {
    if (scope.cluster_id.empty() && !scope.IsFounded()) return CheckImageOfNewCluster(scope);
    if (StaysBelowFloor(scope)) ChooseImageBelowFloor(scope);
    return Done();
  }
  absl::StatusOr<std::string> working = FindWorkingImage(scope);
  if (!working.ok()) return ApiError(working.status());
  scope.working_image = *std::move(working);
  // If an image with a low tag works, the tags are the user's own numbers.
  const bool tags_name_releases =
      !scope.working_image.empty() && !IsTaggedBefore(scope.working_image, scope.versions.release);
  if (tags_name_releases && IsTaggedBefore(scope.image, scope.versions.release)) {
    scope.refused_image = std::exchange(scope.image, scope.working_image);
  }
  return Done();
}

Outcome ReportRefusedImage(Scope& scope) {
  if (scope.refused_image.empty()) return Done();
  if (!scope.floor.done()) {
    return Fail(kUpgradeNeeded,
                fmt::format("all pods keep {} instead of {}, because {}. {}", scope.image,
                            scope.refused_image, scope.floor.message, kOwnTagAdvice));
  }
  const bool may_be_restored = !IsTaggedBefore(scope.refused_image, shard::kFloor.release);
  return Fail(
      "ImageTooOld",
      fmt::format("the tag of {} names a release that cannot read this cluster's data (feature "
                  "version {}), so all pods keep {}. Set spec.image to release {} or later, for "
                  "example with `helm upgrade`. {}{}",
                  scope.refused_image, scope.versions.groups, scope.image, scope.versions.release,
                  may_be_restored ? "To run the older release, restore a backup from before the "
                                    "upgrade into a new KDBCluster. "
                                  : "",
                  kOwnTagAdvice));
}

}  // namespace kdb::tasks
