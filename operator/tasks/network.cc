#include "operator/tasks/network.h"

#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

kube::Object PolicyOf(const Scope& scope) {
  return scope.store.Get(kube::kNetworkPolicy, scope.cluster.ns,
                         resources::PolicyName(scope.cluster));
}

}  // namespace

bool IsClosedByDefault(const Scope& scope) {
  const kube::Object identity =
      scope.store.Get(kube::kConfigMap, scope.cluster.ns, resources::IdentityName(scope.cluster));
  if (identity != nullptr) return resources::IsClosedByDefault(*identity);
  return scope.cluster.cluster_id.empty() || PolicyOf(scope) != nullptr;
}

Outcome KeepNetworkPolicy(Scope& scope) {
  if (scope.cluster.network_policy.enabled.value_or(IsClosedByDefault(scope))) {
    return ApplyAll(scope, {resources::NetworkPolicy(scope.cluster)});
  }
  const kube::Object policy = PolicyOf(scope);
  if (policy == nullptr || !IsOwned(scope.cluster, *policy)) return Done();
  const absl::Status status = DeleteObject(scope, kube::kNetworkPolicy, *policy);
  return status.ok() ? Done() : ApiError(status);
}

}  // namespace kdb::tasks
