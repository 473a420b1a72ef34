// Housekeeping that no client waits for.
#include <string>

#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// Applying cannot remove the annotations that a PVC got from its StatefulSet's template.
Outcome RemoveOldAnnotations(Scope& scope, const kube::Json& object,
                             const resources::Desired& desired) {
  const std::string given = kube::AnnotationOf(object, resources::kUserAnnotations);
  if (given == kube::AnnotationOf(desired.object, resources::kUserAnnotations)) return Done();
  kube::Json old = kube::Json::parse(given, nullptr, /*allow_exceptions=*/false);
  if (!old.is_object()) return Done();
  old[resources::kUserAnnotations] = given;
  for (kube::Json& value : old) value = nullptr;
  old.update(kube::PartAt(desired.object, "/metadata/annotations"));
  const kube::Json patch{{"metadata", {{"annotations", old}}}};
  const absl::Status status =
      scope.api.Patch(desired.kind, scope.cluster.ns, kube::NameOf(object), patch).status();
  return status.ok() ? Done() : Refused(desired, status);
}

}  // namespace

Outcome TidyObjects(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  Outcome worst;
  const auto mark = [&](const kube::Kind& kind, const kube::Object& object) {
    if (object == nullptr || kube::IsDeleting(*object)) return;
    const resources::Desired desired = resources::KeptMetadata(cluster, kind, *object);
    const Outcome removed = RemoveOldAnnotations(scope, *object, desired);
    KeepWorse(removed.done() ? ApplyChanges(scope, desired) : removed, &worst);
  };
  mark(kube::kSecret, scope.store.Get(kube::kSecret, cluster.ns, cluster.name + "-auth"));
  mark(kube::kSecret,
       scope.store.Get(kube::kSecret, cluster.ns, resources::AuthorityName(cluster)));
  mark(kube::kConfigMap,
       scope.store.Get(kube::kConfigMap, cluster.ns, resources::IdentityName(cluster)));
  for (const kube::Object& claim : scope.store.Of(kube::kVolumeClaim, cluster.ns, cluster.name)) {
    mark(kube::kVolumeClaim, claim);
  }
  return worst;
}

}  // namespace kdb::tasks
