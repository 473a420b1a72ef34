#include "operator/tasks/defaults.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "operator/resources/names.h"

namespace kdb::tasks {
namespace {

constexpr std::pair kFirstReleaseWithTls(0, 3);

// Only a tag such as 0.2.0 or v0.2.0-1 tells. Any other image counts as new.
bool ImageLacksTls(const std::string& image) {
  const std::string name = image.substr(0, image.find('@'));
  const size_t colon = name.find_last_of(":/");
  if (colon == name.npos || name[colon] != ':') return false;
  const std::string tag = name.substr(colon + (name[colon + 1] == 'v' ? 2 : 1));
  const std::vector<std::string> parts = absl::StrSplit(tag, '.');
  std::pair version(0, 0);
  return parts.size() >= 3 && absl::SimpleAtoi(parts[0], &version.first) &&
         absl::SimpleAtoi(parts[1], &version.second) && version < kFirstReleaseWithTls;
}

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
    const bool tls = !ImageLacksTls(cluster.image);
    return {.network_policy = true, .cluster_tls = tls, .client_tls = tls};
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
