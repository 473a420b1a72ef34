// A server refuses data of a feature version that its release lacks. If spec.image names such a
// release, the whole pass works with the last image that has served the data.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/tasks/images.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::tasks {
namespace {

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
  if (meta < shard::kRelease08.meta && groups < shard::kRelease08.groups) return {};
  return shard::Newer(shard::ReleaseAtMeta(meta), shard::ReleaseAtGroups(groups));
}

bool MetaHasVersion(const Scope& scope) {
  return scope.catalog && scope.catalog->apply_level() >= scope.versions.meta;
}

// Meta restarts last, so its image has worked in the shard groups too. But in an upgrade from
// before 0.8.0, the shard groups raise their version while meta still has the old image.
uint64_t GroupWithWorkingImage(const Scope& scope) {
  if (MetaHasVersion(scope)) return 0;
  for (const Server& server : scope.servers) {
    if (server.status && server.status->apply_level() >= scope.versions.groups) return server.gid;
  }
  return 0;
}

// Returns the group's ready pods with the newest release, if that release reads the data. The
// upgrade may still be finalized early in a rollback, so an older server proves nothing.
std::vector<kube::Object> PodsOfNewestRelease(const Scope& scope, uint64_t gid) {
  uint32_t newest = scope.versions.OfGroup(gid);
  // Release 0.8.0 does not report the version that it supports.
  if (MetaHasVersion(scope) && scope.versions.meta < shard::kRelease09.meta) newest = 0;
  for (const Server* server : scope.Group(gid)) {
    if (server->status) newest = std::max(newest, server->status->known_apply_level());
  }
  std::vector<kube::Object> pods;
  for (const Server* server : scope.Group(gid)) {
    if (!server->status || server->status->known_apply_level() < newest) continue;
    kube::Object pod = scope.PodOf(*server);
    if (pod != nullptr && IsReady(*pod)) pods.push_back(std::move(pod));
  }
  return pods;
}

std::string ImageOfServer(const kube::Json& pod, uint64_t gid) {
  for (const kube::Json& container : kube::PartAt(pod, "/spec/containers")) {
    if (kube::TextAt(container, "/name") == resources::ContainerName(gid)) {
      return kube::TextAt(container, "/image");
    }
  }
  return "";
}

// A pod's own image comes late: admission may have renamed the image, and a new name would restart
// all pods.
absl::StatusOr<std::string> FindWorkingImage(const Scope& scope) {
  const uint64_t gid = GroupWithWorkingImage(scope);
  const std::vector<kube::Object> pods = PodsOfNewestRelease(scope, gid);
  std::string of_template;
  if (const kube::Object set = scope.SetOf(gid)) {
    const kube::Json& wanted = kube::PartAt(*set, "/spec/template");
    const std::string stamp = kube::AnnotationOf(wanted, resources::kStampAnnotation);
    of_template = ImageOfServer(wanted, gid);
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
  return ImageOfServer(pod, gid);
}

}  // namespace

Outcome ChooseImage(Scope& scope) {
  scope.versions = VersionsOfData(scope);
  if (scope.versions.release.empty()) return Done();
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

Outcome ReportOldImage(Scope& scope) {
  if (scope.refused_image.empty()) return Done();
  return Fail(
      "ImageTooOld",
      fmt::format("the tag of {0} names a release that cannot read this cluster's data (feature "
                  "version {1}), so all pods keep {2}. Set spec.image to release {3} or later, for "
                  "example with `helm upgrade`. To run the older release, restore a backup from "
                  "before the upgrade into a new KDBCluster. If the tag is your own "
                  "number, name the image by its digest alone",
                  scope.refused_image, scope.versions.groups, scope.image, scope.versions.release));
}

}  // namespace kdb::tasks
