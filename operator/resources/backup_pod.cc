#include "operator/resources/backup_pod.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "operator/resources/backup.h"
#include "operator/resources/backup_nodes.h"
#include "operator/resources/backup_store.h"
#include "operator/resources/job_parts.h"
#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/resources/quantity.h"
#include "operator/resources/tls.h"
#include "pkg/base/crc32c.h"

namespace kdb::resources {
namespace {

using kube::Json;

constexpr char kBackupMemoryLimit[] = "1Gi";
// The kubelet evicts pods when less of the node's disk is free, and the Job ignores an eviction.
constexpr char kKeepFreePercent[] = "15";
// A request for all that a Job may need would fit on no node with a small disk.
constexpr uint64_t kScratchRequestMiB = 1024;
// Without it, the cluster autoscaler never removes the node of a pod that has an emptyDir.
constexpr char kEvictableAnnotation[] =
    "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";
// A finished pod keeps its log, but also its scratch volume.
constexpr int kKeepJobSeconds = 24 * 3600;
constexpr int kJobRetries = 2;

// No group is larger than all volumes together. A pod above its limit fails by its own fault.
void LimitScratch(const api::Cluster& cluster, Json* resources) {
  constexpr char kName[] = "ephemeral-storage";
  uint64_t volume = std::max(ParseQuantity(cluster.shard.storage_size).value_or(0),
                             ParseQuantity(cluster.shard.storage_max_size).value_or(0));
  for (const auto& [gid, servers] : cluster.grown_groups) {
    volume = std::max(volume, ParseQuantity(servers.storage_size).value_or(0));
  }
  const uint64_t volume_mib = volume >> 20;
  const bool is_set = kube::PartAt(*resources, "/requests").contains(kName) ||
                      kube::PartAt(*resources, "/limits").contains(kName);
  if (volume_mib == 0 || is_set) return;
  (*resources)["requests"][kName] = fmt::format("{}Mi", kScratchRequestMiB);
  (*resources)["limits"][kName] =
      fmt::format("{}Mi", kScratchRequestMiB + volume_mib * cluster.shard_groups);
}

// The archive itself needs no room, so it gets no claim. Its directory is for an export by hand.
void AddScratch(const api::BackupPods& pods, const std::string& verb, Json* spec) {
  if (verb == "create") return;
  if (verb == kStandbyVerb) {
    (*spec)["containers"][0]["volumeMounts"].push_back(
        {{"name", kReplayerVolume}, {"mountPath", kScratchDir}});
    return AddVariable("TMPDIR", kScratchDir, spec);
  }
  Json volume;
  if (pods.scratch_size.empty() || verb == "archive") {
    volume["emptyDir"] = Json::object();
    AddVariable("KDB_KEEP_FREE", kKeepFreePercent, spec);
  } else {
    volume["ephemeral"]["volumeClaimTemplate"]["spec"] =
        ScratchClaimSpec(pods.scratch_size, pods.scratch_class);
  }
  AddVariable("TMPDIR", kScratchDir, spec);
  AddVolume("kdb-scratch", kScratchDir, false, std::move(volume), spec);
}

bool KeepsRunning(const std::string& verb) { return verb == "archive" || verb == kStandbyVerb; }

Json BackupContainer(const api::Cluster& cluster, const api::BackupPods& pods,
                     const std::string& verb) {
  Json container{{"name", kBackupContainer},
                 {"image", cluster.image},
                 {"command", Json::array({"kdb-backup"})},
                 {"args", Json::array({verb, "--report=/dev/termination-log"})},
                 {"resources", ContainerResources(pods.resources, kBackupMemoryLimit)},
                 {"securityContext", ContainerSecurity()},
                 {"terminationMessagePolicy", "FallbackToLogsOnError"}};
  if (!cluster.pull_policy.empty()) container["imagePullPolicy"] = cluster.pull_policy;
  if (!KeepsRunning(verb)) return container;
  // Prometheus scrapes ports with the name "admin". The operator reports for the archiver.
  const char* port = verb == kStandbyVerb ? "admin" : "http";
  container["ports"].push_back({{"name", port}, {"containerPort", kAdminPort}});
  container["livenessProbe"] = {{"httpGet", {{"path", "/livez"}, {"port", port}}},
                                {"periodSeconds", 10},
                                {"timeoutSeconds", 5},
                                {"failureThreshold", 6}};
  return container;
}

// The containers of spec.podTemplate are left out: a sidecar would keep a Job from ending.
void AddUsersParts(const api::Cluster& cluster, const api::BackupPods& pods, Json* pod) {
  Json common{
      {"metadata", {{"labels", cluster.pods.labels}, {"annotations", cluster.pods.annotations}}},
      {"spec", cluster.pods.spec}};
  common["spec"].erase("containers");
  Overlay(common, pod);
  for (const auto& [key, part] : pods.pod_template.items()) {
    if (part.is_object()) Overlay(part, key == "spec" ? &(*pod)[key] : &(*pod)["metadata"][key]);
  }
}

const char* ComponentOfVerb(const std::string& verb) {
  return verb == kStandbyVerb ? kStandbyComponent : kBackupComponent;
}

}  // namespace

Json ScratchClaimSpec(const std::string& size, const std::string& class_name) {
  Json claim{{"accessModes", Json::array({"ReadWriteOnce"})}};
  claim["resources"]["requests"]["storage"] = size;
  if (!class_name.empty()) claim["storageClassName"] = class_name;
  return claim;
}

Json VerbSelector(const api::Cluster& cluster, const std::string& verb) {
  Json labels = Selector(cluster, ComponentOfVerb(verb));
  labels[kVerbLabel] = verb;
  return labels;
}

Json VerbLabels(const api::Cluster& cluster, const std::string& verb) {
  Json labels = Labels(cluster, ComponentOfVerb(verb));
  labels[kVerbLabel] = verb;
  return labels;
}

Json BackupPod(const api::Cluster& cluster, const api::BackupPods& pods, const Invocation& run) {
  Json spec{{"containers", Json::array({BackupContainer(cluster, pods, run.verb)})},
            {"automountServiceAccountToken", false},
            {"enableServiceLinks", false},
            {"securityContext", PodSecurity(cluster.platform)}};
  for (const std::string& flag : run.flags) {
    spec["containers"][0]["args"].push_back(Unexpanded(flag));
  }
  const bool replays = run.verb != "create" && run.verb != "archive" && run.verb != "import";
  if (replays && pods.any_architecture)
    spec["containers"][0]["args"].push_back("--any-architecture");
  if (run.role == api::kBackupRole) AddVariable("KDB_META", MetaSeed(cluster), &spec);
  AddVariable("KDB_CLUSTER", run.cluster_id, &spec);
  // An older image ignores the variable, but would refuse the flag.
  if (run.skips_default_user) AddVariable("KDB_SKIP_DEFAULT_USER", "true", &spec);
  AddStore(cluster, pods.store, &spec);
  AddScratch(pods, run.verb, &spec);
  Json pod{{"metadata",
            {{"labels", cluster.common_labels}, {"annotations", cluster.common_annotations}}},
           {"spec", std::move(spec)}};
  if (run.verb == "archive") pod["metadata"]["annotations"][kEvictableAnnotation] = "kdb-scratch";
  if (run.verb == "import") {
    // An eviction loses the spool, and ends the source's pause.
    pod["metadata"]["annotations"]["cluster-autoscaler.kubernetes.io/safe-to-evict"] = "false";
    pod["metadata"]["annotations"]["karpenter.sh/do-not-disrupt"] = "true";
  }
  if (!run.role.empty()) AddCallerTls(cluster, run.role, &pod);
  AddUsersParts(cluster, pods, &pod);
  ChooseBackupNodes(cluster, pods, run.verb, &pod["spec"]);
  if (pods.scratch_size.empty() && replays && run.verb != kStandbyVerb) {
    LimitScratch(cluster, &pod["spec"]["containers"][0]["resources"]);
  }
  if (!pods.store.service_account.empty()) {
    pod["spec"]["serviceAccountName"] = pods.store.service_account;
  }
  pod["spec"]["restartPolicy"] = KeepsRunning(run.verb) ? "Always" : "Never";
  pod["metadata"]["labels"].update(VerbSelector(cluster, run.verb));
  pod["metadata"]["labels"].update(StoreLabels(cluster, pods.store));
  pod["metadata"]["labels"][kManagerLabel] = kOperator;
  if (!run.location.empty()) pod["metadata"]["annotations"][kLocationAnnotation] = run.location;
  return pod;
}

// A pod that a drain takes does not count as a failure.
Json JobTemplate(const api::Cluster& cluster, const api::BackupPods& pods, const Invocation& run) {
  Json pod = BackupPod(cluster, pods, run);
  Json annotations = cluster.common_annotations;
  annotations[kJobStampAnnotation] = fmt::format("{:08x}", Crc32c(pod.dump()));
  if (!run.location.empty()) annotations[kLocationAnnotation] = run.location;
  const Json disrupted{{"type", "DisruptionTarget"}, {"status", "True"}};
  const Json rule{{"action", "Ignore"}, {"onPodConditions", Json::array({disrupted})}};
  return {{"metadata", {{"labels", VerbLabels(cluster, run.verb)}, {"annotations", annotations}}},
          {"spec",
           {{"backoffLimit", kJobRetries},
            {"ttlSecondsAfterFinished", kKeepJobSeconds},
            {"podFailurePolicy", {{"rules", Json::array({rule})}}},
            {"template", std::move(pod)}}}};
}

}  // namespace kdb::resources
