#include "operator/tasks/obstacles.h"

#include <fmt/format.h>

#include <string>
#include <vector>

namespace kdb::tasks {
namespace {

std::optional<Problem> FindMissingClass(const Scope& scope, const Gids& gids) {
  for (const kube::Object& claim : scope.ObjectsOf(kube::kVolumeClaim, gids)) {
    if (kube::TextAt(*claim, "/status/phase") != "Pending") continue;
    const std::string name = kube::TextAt(*claim, "/spec/storageClassName");
    if (name.empty()) {
      return Problem{"StorageClassMissing",
                     "Kubernetes has no default StorageClass: name one in "
                     "spec.meta.storage.className and spec.shards.storage.className"};
    }
    if (absl::IsNotFound(scope.api.Get(kube::kStorageClass, "", name).status())) {
      return Problem{"StorageClassMissing",
                     fmt::format("there is no StorageClass {}: create it, or delete this "
                                 "KDBCluster and its claims and name another",
                                 name)};
    }
  }
  return std::nullopt;
}

// A Deployment's pods are made by its ReplicaSet, whose name begins with the Deployment's.
bool IsAbout(const kube::Json& event, const std::string& owner) {
  const std::string name = kube::TextAt(event, "/involvedObject/name");
  return name == owner || name.starts_with(owner + "-");
}

// Kubernetes refuses to make pods, because of a quota or a policy. Only the text tells which.
std::optional<Problem> FindRefusal(const Scope& scope, const Gids& gids) {
  std::vector<std::string> incomplete;
  for (const kube::Kind& kind : {kube::kStatefulSet, kube::kDeployment}) {
    for (const kube::Object& owner : scope.ObjectsOf(kind, gids)) {
      const int pods = kube::At<int>(*owner, "/status/replicas", 0);
      if (pods < kube::At<int>(*owner, "/spec/replicas", 0) ||
          !kube::ConditionOf(*owner, "ReplicaFailure").is_null()) {
        incomplete.push_back(kube::NameOf(*owner));
      }
    }
  }
  if (incomplete.empty()) return std::nullopt;
  const std::string message = RefusalOfPods(scope, incomplete);
  if (message.empty()) return std::nullopt;
  return Problem{message.find("quota") != message.npos ? "QuotaExceeded" : "PodsRefused", message};
}

}  // namespace

std::string RefusalOfPods(const Scope& scope, const std::vector<std::string>& owners) {
  const auto events = scope.api.List(
      kube::kEvent, {.ns = scope.cluster.ns, .fields = "reason=FailedCreate,type=Warning"});
  if (!events.ok()) return "";
  std::string message, newest;
  for (const std::string& owner : owners) {
    for (const kube::Json& event : kube::PartAt(*events, "/items")) {
      const std::string time = kube::TextAt(event, "/lastTimestamp");
      // A StatefulSet waits in this way for the claim of a member that is being replaced.
      const bool passes =
          kube::TextAt(event, "/message").find("is being deleted") != std::string::npos;
      if (!IsAbout(event, owner) || passes || time < newest) continue;
      newest = time;
      message = kube::TextAt(event, "/message");
    }
  }
  return message;
}

std::optional<Problem> FindObstacle(const Scope& scope, const Gids& gids) {
  if (auto problem = FindMissingClass(scope, gids)) return problem;
  for (const kube::Object& pod : scope.ObjectsOf(kube::kPod, gids)) {
    if (auto problem = ProblemOf(*pod)) return problem;
  }
  return FindRefusal(scope, gids);
}

}  // namespace kdb::tasks
