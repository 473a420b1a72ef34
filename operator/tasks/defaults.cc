#include "operator/tasks/defaults.h"

#include <string>

#include "operator/resources/names.h"

namespace kdb::tasks {
namespace {

api::PodTls TlsOfTemplate(const kube::Object& owner) {
  return owner == nullptr ? api::PodTls()
                          : resources::TlsOf(kube::PartAt(*owner, "/spec/template"));
}

}  // namespace

resources::Defaults DefaultsOf(const Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  const auto get = [&](const kube::Kind& kind, const std::string& name) {
    return scope.store.Get(kind, cluster.ns, name);
  };
  if (const kube::Object identity = get(kube::kConfigMap, resources::IdentityName(cluster))) {
    return resources::DefaultsOf(*identity);
  }
  if (cluster.cluster_id.empty()) {
    return {.network_policy = true, .cluster_tls = true, .client_tls = true};
  }
  // The record is lost, so the cluster stays as it is.
  return {.network_policy = get(kube::kNetworkPolicy, resources::PolicyName(cluster)) != nullptr,
          .cluster_tls = TlsOfTemplate(scope.SetOf(0)).step != api::TlsStep::kOff,
          .client_tls =
              TlsOfTemplate(get(kube::kDeployment, resources::ProxyName(cluster))).ServesClients()};
}

api::PodTls WantedTls(const Scope& scope) {
  const api::Tls& spec = scope.cluster.tls;
  const resources::Defaults defaults = DefaultsOf(scope);
  api::PodTls tls;
  if (spec.cluster.value_or(defaults.cluster_tls)) tls.step = api::TlsStep::kRequire;
  if (defaults.client_tls) tls.clients = api::ClientTls::kOptional;
  tls.clients = spec.clients.value_or(tls.clients);
  tls.client_certificates = tls.ServesClients() && !spec.client_ca_secret.empty();
  return tls;
}

}  // namespace kdb::tasks
