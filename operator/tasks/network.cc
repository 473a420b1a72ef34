// Decides which NetworkPolicies a cluster has.
#include "operator/tasks/defaults.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

Outcome KeepPolicy(Scope& scope, const resources::Desired& policy, bool wanted) {
  if (wanted) return ApplyAll(scope, {policy});
  const kube::Object present =
      scope.store.Get(policy.kind, scope.cluster.ns, kube::NameOf(policy.object));
  if (present == nullptr || !IsOwned(scope.cluster, *present)) return Done();
  const absl::Status status = DeleteObject(scope, policy.kind, *present);
  return status.ok() ? Done() : ApiError(status);
}

}  // namespace

Outcome KeepNetworkPolicy(Scope& scope) {
  const api::NetworkPolicy& spec = scope.cluster.network_policy;
  Outcome worst = KeepPolicy(scope, resources::NetworkPolicy(scope.cluster),
                             spec.enabled.value_or(DefaultsOf(scope).network_policy));
  KeepWorse(KeepPolicy(scope, resources::ClientPolicy(scope.cluster),
                       spec.enabled.value_or(true) && !spec.clients_from.empty()),
            &worst);
  return worst;
}

}  // namespace kdb::tasks
