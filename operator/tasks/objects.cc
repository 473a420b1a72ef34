#include "operator/tasks/objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <string>

#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/tasks/hibernation.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/restarting/templates.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/tasks.h"
#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::tasks {
namespace {

using kube::Json;

// An object that an earlier pass applied.
struct Applied {
  uint64_t hash = 0;      // of the wanted content
  uint64_t version = 0;   // of the object afterwards
  uint64_t revision = 0;  // its resourceVersion, which also counts changes of the metadata
};

// By kind and name, so that an unchanged object costs no call.
std::map<std::string, Applied>& AppliedObjects(const Scope& scope) {
  return scope.memory.Of<std::map<std::string, Applied>>();
}

std::string MemoryKey(const kube::Kind& kind, const std::string& name) {
  return fmt::format("{}/{}", kind.plural, name);
}

uint64_t RevisionOf(const Json& object) {
  return std::strtoull(kube::TextAt(object, "/metadata/resourceVersion").c_str(), nullptr, 10);
}

// The generation counts changes of what is wanted, not of the status; not all objects have one.
uint64_t VersionOf(const Json& object) {
  const auto generation = kube::At<uint64_t>(object, "/metadata/generation", 0);
  return generation != 0 ? generation : RevisionOf(object);
}

// What the store has may be older than what was applied last, never newer unless somebody else
// changed it.
bool IsUnchanged(const Scope& scope, const resources::Desired& desired, const std::string& key,
                 uint64_t hash) {
  const kube::Object present =
      scope.store.Get(desired.kind, scope.cluster.ns, kube::NameOf(desired.object));
  const auto applied = AppliedObjects(scope).find(key);
  return present != nullptr && applied != AppliedObjects(scope).end() &&
         applied->second.hash == hash && VersionOf(*present) <= applied->second.version;
}

// A StatefulSet's claim templates cannot change: GrowVolumes and TidyObjects change the claims.
void KeepClaimTemplates(const Json& present, Json* desired) {
  kube::Json& claim = (*desired)["spec"]["volumeClaimTemplates"][0];
  claim["spec"].erase("storageClassName");
  for (const char* field :
       {"/spec/resources/requests/storage", "/spec/storageClassName", "/metadata"}) {
    const Json& value = kube::PartAt(kube::PartAt(present, "/spec/volumeClaimTemplates/0"), field);
    if (!value.is_null()) claim[Json::json_pointer(field)] = value;
  }
}

// `kubectl rollout restart` annotates the template. A StatefulSet that is made anew takes the
// annotation from a pod, or all its pods would restart.
void KeepRestartMark(const Scope& scope, const kube::Object& present, Json* set) {
  std::string mark;
  if (present != nullptr) {
    mark = kube::AnnotationOf(kube::PartAt(*present, "/spec/template"), kRestartMark);
  } else if (const auto pod =
                 scope.store.Get(kube::kPod, scope.cluster.ns, kube::NameOf(*set) + "-0")) {
    mark = kube::AnnotationOf(*pod, kRestartMark);
  }
  if (!mark.empty()) (*set)["spec"]["template"]["metadata"]["annotations"][kRestartMark] = mark;
}

// Below the floor, an image without a version in its tag may be too new. Its proxies would serve
// nothing, so they wait until all servers have shown that the image works. One group may reach the
// floor before meta and the other groups do.
bool ProxiesAwaitServers(const Scope& scope) {
  const bool partly_raised = !scope.versions.release.empty() && scope.catalog &&
                             !shard::Supports(0, scope.catalog->apply_level(), shard::kFloor);
  return (!scope.floor.done() || partly_raised) && scope.image != scope.working_image;
}

void KeepPresentParts(const Scope& scope, const Json& present, resources::Desired* desired) {
  if (desired->kind == kube::kStatefulSet) KeepClaimTemplates(present, &desired->object);
  if (desired->kind != kube::kDeployment || resources::IsOfBackups(present)) return;
  if (ProxiesAwaitServers(scope) || StampOfKeptTemplate(scope, present)) {
    desired->object["spec"]["template"] = kube::PartAt(present, "/spec/template");
    desired->object["metadata"]["annotations"][resources::kStampAnnotation] = StampOf(present);
  }
}

// A deletion may have orphaned the object since this pass began. It must stay so.
Outcome CheckClusterStays(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  const absl::StatusOr<Json> live = scope.api.Get(kube::kCluster, cluster.ns, cluster.name);
  if (!live.ok() && !absl::IsNotFound(live.status())) return ApiError(live.status());
  if (live.ok() && kube::UidOf(*live) == cluster.uid && !kube::IsDeleting(*live)) return Done();
  return Wait("Deleting", "the KDBCluster was deleted", OnServers());
}

Outcome ApplyOne(Scope& scope, resources::Desired desired) {
  const std::string name = kube::NameOf(desired.object);
  // The write keeps parts of the present object, which a late watch may lack or show outdated.
  const absl::StatusOr<kube::Object> newest = Newest(scope, desired.kind, name);
  if (!newest.ok()) return ApiError(newest.status());
  const kube::Object& present = *newest;
  if (present == nullptr || !IsOwned(scope.cluster, *present)) {
    if (Outcome outcome = CheckName(scope, desired.kind, name); !outcome.done()) return outcome;
  }
  if (desired.kind == kube::kStatefulSet) KeepRestartMark(scope, present, &desired.object);
  if (present == nullptr) return ApplyChanges(scope, desired);
  if (kube::IsDeleting(*present)) {
    return Wait("Creating",
                fmt::format("waiting for the old {} {} to be deleted", desired.kind.name, name),
                {desired.kind, name});
  }
  if (!IsOwned(scope.cluster, *present)) {
    if (Outcome outcome = CheckClusterStays(scope); !outcome.done()) return outcome;
  }
  KeepPresentParts(scope, *present, &desired);
  return ApplyChanges(scope, desired);
}

// With a user's budget beside ours, Kubernetes refuses all evictions, those of a drain included.
bool HasTwoBudgets(const absl::Status& eviction) {
  return eviction.message().find("more than one PodDisruptionBudget") != std::string::npos;
}

}  // namespace

Outcome ApplyChanges(Scope& scope, const resources::Desired& desired) {
  const std::string name = kube::NameOf(desired.object);
  const std::string key = MemoryKey(desired.kind, name);
  const uint64_t hash = std::hash<std::string>()(desired.object.dump());
  if (IsUnchanged(scope, desired, key, hash)) return Done();
  // A StatefulSet that was just deleted for its claim template would come back with the same one.
  if (desired.kind == kube::kStatefulSet && scope.store.Get(desired.kind, scope.cluster.ns, name) &&
      absl::IsNotFound(scope.api.Get(desired.kind, scope.cluster.ns, name).status())) {
    return Wait("Creating", fmt::format("StatefulSet {} is being recreated", name),
                {desired.kind, name});
  }
  absl::StatusOr<Json> applied = scope.api.Apply(desired.kind, desired.object);
  if (!applied.ok()) return Refused(desired, applied.status());
  AppliedObjects(scope)[key] = {hash, VersionOf(*applied), RevisionOf(*applied)};
  return Done();
}

Outcome ApplyAll(Scope& scope, std::vector<resources::Desired> objects) {
  for (resources::Desired& desired : objects) {
    if (Outcome outcome = ApplyOne(scope, std::move(desired)); !outcome.done()) return outcome;
  }
  return Done();
}

Outcome TryApply(Scope& scope, resources::Desired desired) {
  const std::string name = kube::NameOf(desired.object);
  const absl::StatusOr<kube::Object> present = Newest(scope, desired.kind, name);
  if (!present.ok()) return ApiError(present.status());
  if (*present != nullptr) KeepPresentParts(scope, **present, &desired);
  const uint64_t hash = std::hash<std::string>()(desired.object.dump());
  Applied& tried = AppliedObjects(scope)["tried/" + MemoryKey(desired.kind, name)];
  if (tried.hash == hash) return Done();
  const absl::Status status = scope.api.TryApply(desired.kind, desired.object);
  if (!status.ok()) return Refused(desired, status);
  tried.hash = hash;
  return Done();
}

Outcome DeleteOwned(Scope& scope, const kube::Kind& kind, const std::string& name) {
  const kube::Object present = scope.store.Get(kind, scope.cluster.ns, name);
  if (present == nullptr || !IsOwned(scope.cluster, *present)) return Done();
  const absl::Status status = DeleteObject(scope, kind, *present);
  return status.ok() ? Done() : ApiError(status);
}

Outcome Refused(const resources::Desired& desired, const absl::Status& error) {
  const std::string message = fmt::format(
      "{} {}: {}", desired.kind.name, kube::NameOf(desired.object), std::string(error.message()));
  if (absl::IsInvalidArgument(error)) return Fail("ObjectRefused", message);
  if (absl::IsPermissionDenied(error)) {
    return Fail(message.find("quota") != message.npos ? "QuotaExceeded" : "ObjectRefused", message);
  }
  return ApiError(error);
}

// The store has only objects with our label, so it cannot tell.
Outcome CheckName(Scope& scope, const kube::Kind& kind, const std::string& name) {
  const api::Cluster& cluster = scope.cluster;
  const absl::StatusOr<Json> live = scope.api.Get(kind, cluster.ns, name);
  if (!live.ok()) return absl::IsNotFound(live.status()) ? Done() : ApiError(live.status());
  return CheckOwner(cluster, kind, *live);
}

Outcome CheckOwner(const api::Cluster& cluster, const kube::Kind& kind, const Json& object) {
  const bool labelled = kube::LabelOf(object, resources::kManagerLabel) == resources::kOperator &&
                        kube::LabelOf(object, resources::kInstanceLabel) == cluster.name;
  if (labelled || IsOwned(cluster, object)) return Done();
  return Fail("NameConflict",
              fmt::format("{} {} exists and does not belong to this KDBCluster: delete it, or give "
                          "the KDBCluster another name",
                          kind.name, kube::NameOf(object)));
}

bool IsOwned(const api::Cluster& cluster, const Json& object) {
  const Json& owners = kube::PartAt(object, "/metadata/ownerReferences");
  return std::any_of(owners.begin(), owners.end(),
                     [&](const Json& owner) { return kube::TextAt(owner, "/uid") == cluster.uid; });
}

void ForgetApplied(Scope& scope, const kube::Kind& kind, const std::string& name) {
  AppliedObjects(scope).erase(MemoryKey(kind, name));
}

absl::Status DeleteObject(Scope& scope, const kube::Kind& kind, const Json& object,
                          kube::Deletion how) {
  KDB_CHECK(kind != kube::kVolumeClaim);
  if (kube::IsDeleting(object) && !how.force) return absl::OkStatus();
  const std::string name = kube::NameOf(object);
  ForgetApplied(scope, kind, name);
  how.uid = kube::UidOf(object);
  absl::Status status = scope.api.Delete(kind, scope.cluster.ns, name, how);
  return absl::IsNotFound(status) || absl::IsAborted(status) ? absl::OkStatus() : status;
}

absl::StatusOr<kube::Object> LiveClaimOf(const Scope& scope, const Server& server) {
  auto claim =
      scope.api.Get(kube::kVolumeClaim, scope.cluster.ns, resources::ClaimName(server.pod));
  if (absl::IsNotFound(claim.status())) return nullptr;
  if (!claim.ok()) return claim.status();
  return std::make_shared<const Json>(*std::move(claim));
}

absl::StatusOr<bool> ClaimIsBeingDeleted(const Scope& scope, const Server& server) {
  KDB_ASSIGN_OR_RETURN(const kube::Object claim, LiveClaimOf(scope, server));
  return claim != nullptr && kube::IsDeleting(*claim);
}

// A pod that is not ready has used up the budget already, and may be refused eviction for good.
absl::Status TakePod(Scope& scope, const Json& pod) {
  if (!IsReady(pod)) return DeleteObject(scope, kube::kPod, pod);
  absl::Status status = scope.api.Evict(scope.cluster.ns, kube::NameOf(pod), kube::UidOf(pod));
  if (HasTwoBudgets(status)) return DeleteObject(scope, kube::kPod, pod);
  return absl::IsNotFound(status) || absl::IsAborted(status) ? absl::OkStatus() : status;
}

absl::Status TryTakePod(Scope& scope, const Json& pod) {
  if (!IsReady(pod)) return absl::OkStatus();
  absl::Status status = scope.api.TryEvict(scope.cluster.ns, kube::NameOf(pod));
  return HasTwoBudgets(status) ? absl::OkStatus() : status;
}

absl::StatusOr<kube::Object> Newest(const Scope& scope, const kube::Kind& kind,
                                    const std::string& name) {
  kube::Object object = scope.store.Get(kind, scope.cluster.ns, name);
  const auto applied = AppliedObjects(scope).find(MemoryKey(kind, name));
  if (applied == AppliedObjects(scope).end() ||
      (object != nullptr && RevisionOf(*object) >= applied->second.revision)) {
    return object;
  }
  absl::StatusOr<Json> live = scope.api.Get(kind, scope.cluster.ns, name);
  if (absl::IsNotFound(live.status())) return nullptr;
  if (!live.ok()) return live.status();
  return std::make_shared<const Json>(*std::move(live));
}

kube::Object Observed(const Scope& scope, const kube::Kind& kind, const std::string& name) {
  kube::Object object = scope.store.Get(kind, scope.cluster.ns, name);
  if (object == nullptr) return nullptr;
  uint64_t newest = VersionOf(*object);
  const auto applied = AppliedObjects(scope).find(MemoryKey(kind, name));
  if (applied != AppliedObjects(scope).end()) newest = std::max(newest, applied->second.version);
  return kube::At<uint64_t>(*object, "/status/observedGeneration", 0) == newest ? object : nullptr;
}

Outcome ApplyServers(Scope& scope) {
  Gids gids = scope.roster.core;
  gids.insert(0);
  if (scope.cluster.hibernate) {
    if (Outcome outcome = MayStopServers(scope); !outcome.done()) return outcome;
    // Groups that have not joined stop too.
    for (const uint64_t gid : scope.roster.waiting) {
      if (scope.SetOf(gid) != nullptr) gids.insert(gid);
    }
  }
  Outcome worst;
  for (uint64_t gid : gids) {
    KeepWorse(ApplyGroup(scope, gid), &worst);
  }
  return worst;
}

Outcome DeleteUnwantedBudgets(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  Outcome worst;
  if (cluster.disruption_budgets) return worst;
  for (const auto& budget : scope.store.Of(kube::kDisruptionBudget, cluster.ns, cluster.name)) {
    KeepWorse(DeleteOwned(scope, kube::kDisruptionBudget, kube::NameOf(*budget)), &worst);
  }
  return worst;
}

Outcome ApplyProxies(Scope& scope) {
  if (scope.awaits_restore && !scope.cluster.hibernate) {
    // The recovery of meta needs this Service.
    Outcome outcome = ApplyAll(scope, {resources::ShardsService(scope.cluster)});
    if (!outcome.done()) return outcome;
    return Wait("Restoring", "the proxies start when the data is restored",
                {kube::kJob, resources::RestoreName(scope.cluster)});
  }
  // A copied catalog would lead the proxies to the original's servers.
  if (scope.memory.foreign_namespace) {
    return DeleteOwned(scope, kube::kDeployment, resources::ProxyName(scope.cluster));
  }
  return ApplyAll(scope, resources::ProxyObjects(scope.cluster));
}

}  // namespace kdb::tasks
