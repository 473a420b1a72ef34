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

Outcome KeepPolicy(Scope& scope, const resources::Desired& policy, bool wanted) {
  if (wanted) return ApplyAll(scope, {policy});
  const kube::Object present =
      scope.store.Get(policy.kind, scope.cluster.ns, kube::NameOf(policy.object));
  if (present == nullptr || !IsOwned(scope.cluster, *present)) return Done();
  const absl::Status status = DeleteObject(scope, policy.kind, *present);
  return status.ok() ? Done() : ApiError(status);
}

}  // namespace

bool IsClosedByDefault(const Scope& scope) {
  const kube::Object identity =
      scope.store.Get(kube::kConfigMap, scope.cluster.ns, resources::IdentityName(scope.cluster));
  if (identity != nullptr) return resources::IsClosedByDefault(*identity);
  return scope.cluster.cluster_id.empty() || PolicyOf(scope) != nullptr;
}

Outcome KeepNetworkPolicy(Scope& scope) {
  const api::NetworkPolicy& spec = scope.cluster.network_policy;
  Outcome worst = KeepPolicy(scope, resources::NetworkPolicy(scope.cluster),
                             spec.enabled.value_or(IsClosedByDefault(scope)));
  KeepWorse(KeepPolicy(scope, resources::ClientPolicy(scope.cluster),
                       spec.enabled.value_or(true) && !spec.clients_from.empty()),
            &worst);
  return worst;
}

}  // namespace kdb::tasks
