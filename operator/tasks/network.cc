// Decides which NetworkPolicies a cluster has.
#include "operator/tasks/defaults.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

Outcome KeepPolicy(Scope& scope, const resources::Desired& policy, bool wanted) {
  if (wanted) return ApplyAll(scope, {policy});
  return DeleteOwned(scope, policy.kind, kube::NameOf(policy.object));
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
