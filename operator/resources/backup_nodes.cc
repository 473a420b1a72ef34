#include "operator/resources/backup_nodes.h"

#include <algorithm>
#include <utility>

#include "operator/resources/pods.h"

namespace kdb::resources {
namespace {

// Kubernetes notices a lost node within a minute, and by default waits five more. Members keep
// their log for a silent archiver only for five minutes.
constexpr int kArchiveTolerationSeconds = 15;

// Kubernetes uses the first toleration that matches. Only backup.podTemplate can choose another
// time, because the tolerations of spec.podTemplate are meant for pods with data.
void LeaveLostNode(const api::BackupPods& pods, kube::Json* spec) {
  const kube::Json& own = kube::PartAt(pods.pod_template, "/spec/tolerations");
  kube::Json tolerations = kube::Json::array();
  for (const char* key : {"node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"}) {
    const auto has_key = [&](const kube::Json& one) { return kube::TextAt(one, "/key") == key; };
    if (std::any_of(own.begin(), own.end(), has_key)) continue;
    tolerations.push_back({{"key", key},
                           {"operator", "Exists"},
                           {"effect", "NoExecute"},
                           {"tolerationSeconds", kArchiveTolerationSeconds}});
  }
  for (const kube::Json& users : kube::PartAt(*spec, "/tolerations")) tolerations.push_back(users);
  (*spec)["tolerations"] = std::move(tolerations);
}

// Returns an empty string if no architecture is recorded.
std::string ArchitectureOfLog(const api::Cluster& cluster, const std::string& verb) {
  for (const auto& [gid, architecture] : cluster.architectures) {
    if (verb == "rescue" && cluster.rescue.groups.contains(gid)) return architecture;
  }
  return cluster.architectures.empty() ? "" : cluster.architectures.begin()->second;
}

void PreferArchitecture(const std::string& architecture, kube::Json* spec) {
  const kube::Json label{{"key", api::kArchitectureLabel},
                         {"operator", "In"},
                         {"values", kube::Json::array({architecture})}};
  kube::Json terms =
      kube::PartAt(*spec, "/affinity/nodeAffinity/preferredDuringSchedulingIgnoredDuringExecution");
  if (!terms.is_array()) terms = kube::Json::array();
  terms.push_back(
      {{"weight", 100}, {"preference", {{"matchExpressions", kube::Json::array({label})}}}});
  Overlay({{"affinity",
            {{"nodeAffinity", {{"preferredDuringSchedulingIgnoredDuringExecution", terms}}}}}},
          spec);
}

}  // namespace

void ChooseBackupNodes(const api::Cluster& cluster, const api::BackupPods& pods,
                       const std::string& verb, kube::Json* spec) {
  if (verb == "archive") LeaveLostNode(pods, spec);
  const std::string architecture = ArchitectureOfLog(cluster, verb);
  const bool has_other_log = verb == "restore" || verb == "standby";
  if (architecture.empty() || pods.any_architecture || has_other_log) return;
  if (!pods.store.claim.empty()) {
    // All pods of a PVC share one node. A hard rule would strand them if the volume is local.
    PreferArchitecture(architecture, spec);
  } else if (verb == "verify" || verb == "rescue") {
    Overlay({{"nodeSelector", {{api::kArchitectureLabel, architecture}}}}, spec);
  }
}

}  // namespace kdb::resources
