#include "operator/resources/tls.h"

#include <fmt/format.h>

#include <utility>

#include "operator/resources/names.h"

namespace kdb::resources {
namespace {

using api::ClientTls;
using api::TlsStep;
using kube::Json;

constexpr char kStepAnnotation[] = "kdb.eraft.io/tls";
constexpr char kClientsAnnotation[] = "kdb.eraft.io/client-tls";
constexpr char kClientCertificatesAnnotation[] = "kdb.eraft.io/client-certificates";
constexpr char kTlsDir[] = "/etc/eraftkdb-tls";
constexpr char kClientTlsDir[] = "/etc/eraftkdb-client-tls";

// Proxies restart at one step only.
api::PodTls PartOf(const api::PodTls& all, const std::string& component) {
  if (component != "proxy") return {.step = all.step};
  api::PodTls part = all;
  part.step = all.Dials() ? TlsStep::kRequire : TlsStep::kOff;
  return part;
}

const char* ClientModeName(ClientTls mode) {
  return mode == ClientTls::kRequired ? "required" : "optional";
}

// `trust`: the key that becomes ca.crt, or null.
void MountCertificate(const api::Cluster& cluster, const std::string& owner, const char* trust,
                      const char* dir, Json* spec) {
  const auto item = [](const std::string& key, const char* path) {
    return Json{{"key", key}, {"path", path}};
  };
  Json items = Json::array({item(owner + ".crt", "tls.crt"), item(owner + ".key", "tls.key")});
  if (trust != nullptr) items.push_back(item(trust, "ca.crt"));
  const std::string volume = "kdb-tls-" + owner;
  (*spec)["volumes"].push_back(
      {{"name", volume},
       {"secret", {{"secretName", CertificatesName(cluster)}, {"items", std::move(items)}}}});
  (*spec)["containers"][0]["volumeMounts"].push_back(
      {{"name", volume}, {"mountPath", dir}, {"readOnly", true}});
}

}  // namespace

std::string TlsDomain(const api::Cluster& cluster) { return cluster.name + "." + cluster.ns; }

std::string RoleOf(const std::string& component) { return component == "shard" ? "kv" : component; }

// The loopback names are for `kubectl port-forward`.
std::vector<std::string> ClientHosts(const api::Cluster& cluster) {
  const std::string service = ProxyName(cluster) + "." + cluster.ns;
  std::vector<std::string> hosts{service + ".svc", service + ".svc.cluster.local",
                                 service,          ProxyName(cluster),
                                 "localhost",      "127.0.0.1"};
  hosts.insert(hosts.end(), cluster.tls.hosts.begin(), cluster.tls.hosts.end());
  return hosts;
}

const char* StepName(TlsStep step) {
  constexpr const char* kNames[] = {"off", "accept", "dial", "require"};
  return kNames[static_cast<int>(step)];
}

void AddTls(const api::Cluster& cluster, const std::string& component, Json* spec) {
  const api::PodTls tls = PartOf(cluster.pod_tls, component);
  Json& container = (*spec)["containers"][0];
  if (tls.step != TlsStep::kOff) {
    container["args"].push_back(fmt::format("--tls={}", StepName(tls.step)));
    container["args"].push_back(fmt::format("--tls-dir={}", kTlsDir));
    MountCertificate(cluster, RoleOf(component), kTrustFile, kTlsDir, spec);
  } else if (component != "proxy") {
    container["env"].push_back({{"name", "KDB_TLS"}, {"value", StepName(tls.step)}});
  }
  // kdbctl dials as the pod's server does.
  if (tls.Dials()) container["env"].push_back({{"name", "KDB_TLS_DIR"}, {"value", kTlsDir}});
  if (tls.ServesClients()) {
    container["args"].push_back(fmt::format("--client-tls={}", ClientModeName(tls.clients)));
    container["args"].push_back(fmt::format("--client-tls-dir={}", kClientTlsDir));
    MountCertificate(cluster, kClients, tls.client_certificates ? kClientsTrustFile : nullptr,
                     kClientTlsDir, spec);
  }
}

// With the annotation, the operator touches the pod when its files change.
void AddCallerTls(const api::Cluster& cluster, const std::string& role, Json* pod) {
  if (!cluster.pod_tls.Dials()) return;
  Json& spec = (*pod)["spec"];
  spec["containers"][0]["env"].push_back({{"name", "KDB_TLS_DIR"}, {"value", kTlsDir}});
  MountCertificate(cluster, role, kTrustFile, kTlsDir, &spec);
  (*pod)["metadata"]["annotations"][kStepAnnotation] = StepName(TlsStep::kRequire);
}

Json TlsAnnotations(const api::Cluster& cluster, const std::string& component) {
  const api::PodTls tls = PartOf(cluster.pod_tls, component);
  Json annotations = Json::object();
  if (tls.step != TlsStep::kOff) annotations[kStepAnnotation] = StepName(tls.step);
  if (tls.ServesClients()) annotations[kClientsAnnotation] = ClientModeName(tls.clients);
  if (tls.client_certificates) annotations[kClientCertificatesAnnotation] = "true";
  return annotations;
}

api::PodTls TlsOf(const Json& pod) {
  api::PodTls tls;
  for (const TlsStep step : {TlsStep::kAccept, TlsStep::kDial, TlsStep::kRequire}) {
    if (kube::AnnotationOf(pod, kStepAnnotation) == StepName(step)) tls.step = step;
  }
  for (const ClientTls mode : {ClientTls::kOptional, ClientTls::kRequired}) {
    if (kube::AnnotationOf(pod, kClientsAnnotation) == ClientModeName(mode)) tls.clients = mode;
  }
  tls.client_certificates = kube::AnnotationOf(pod, kClientCertificatesAnnotation) == "true";
  return tls;
}

}  // namespace kdb::resources
