#include "operator/resources/placeholder.h"

#include <algorithm>
#include <set>
#include <utility>

#include "operator/resources/names.h"
#include "operator/resources/pods.h"

namespace kdb::resources {
namespace {

using kube::Json;

constexpr char kPodNameLabel[] = "statefulset.kubernetes.io/pod-name";
// The Job must not fail, because only its pod shows why the server crashes.
constexpr int kPlaceholderRestarts = 1'000'000;

bool Selects(const Json& selector, const Json& labels) {
  for (const auto& [key, value] : kube::PartAt(selector, "/matchLabels").items()) {
    if (labels.value(key, Json()) != value) return false;
  }
  for (const Json& expression : kube::PartAt(selector, "/matchExpressions")) {
    const std::string op = kube::TextAt(expression, "/operator");
    const Json value = labels.value(kube::TextAt(expression, "/key"), Json());
    const Json& values = kube::PartAt(expression, "/values");
    const bool found = op.ends_with("In")
                           ? std::find(values.begin(), values.end(), value) != values.end()
                           : !value.is_null();
    if (found != (op == "In" || op == "Exists")) return false;
  }
  return selector.is_object();
}

Json ByPodName(const char* op, const std::set<std::string>& names) {
  return {{"key", kPodNameLabel}, {"operator", op}, {"values", names}};
}

Json SelectorOfPods(const std::set<std::string>& names) {
  return {{"matchExpressions", Json::array({ByPodName("In", names)})}};
}

// The placeholder lacks the member's labels, and the member's pod still exists. This class rewrites
// the scheduling rules, so that they judge the placeholder as they will judge the successor.
class SuccessorRules {
 public:
  SuccessorRules(const api::Cluster& cluster, const Placeholder& placeholder)
      : cluster_(cluster),
        placeholder_(placeholder),
        meta_labels_(ServerPods(cluster, 0)["metadata"]["labels"]),
        shard_labels_(ServerPods(cluster, 1)["metadata"]["labels"]) {}

  void Rewrite(Json* spec) const {
    if (Json* constraints = ListAt(spec, "/topologySpreadConstraints")) {
      for (Json& constraint : *constraints) CountItself(&constraint);
    }
    if (Json* preferences = ListAt(
            spec, "/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution")) {
      for (Json& preference : *preferences) {
        if (preference.contains("podAffinityTerm")) IgnoreMember(&preference["podAffinityTerm"]);
      }
    }
    if (Json* terms = ListAt(
            spec, "/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution")) {
      for (Json term : std::exchange(*terms, Json::array())) {
        IgnoreMember(&term);
        terms->push_back(term);
        if (AvoidRivals(&term)) terms->push_back(std::move(term));
      }
    }
  }

 private:
  // The user's template may have any shape.
  static Json* ListAt(Json* spec, const char* pointer) {
    return kube::PartAt(*spec, pointer).is_array() ? &(*spec)[Json::json_pointer(pointer)]
                                                   : nullptr;
  }

  Json LabelsOf(const ServerPod& pod) const {
    Json labels = pod.gid == 0 ? meta_labels_ : shard_labels_;
    labels.update(Selector(cluster_, ComponentOf(pod.gid), pod.gid));
    labels[kPodNameLabel] = pod.name;
    return labels;
  }

  static void Require(Json expression, Json* rule) {
    Json& expressions = (*rule)["labelSelector"]["matchExpressions"];
    if (expressions.is_null() || expressions.is_array()) {
      expressions.push_back(std::move(expression));
    }
  }

  // Kubernetes would take the values from the placeholder's labels. Returns false for a rule that
  // has no selector.
  bool ResolveLabelKeys(Json* rule) const {
    if (!kube::PartAt(*rule, "/labelSelector").is_object()) return false;
    const Json labels = LabelsOf(placeholder_.member);
    for (const auto& [field, op] :
         {std::pair("matchLabelKeys", "In"), std::pair("mismatchLabelKeys", "NotIn")}) {
      for (const Json& key : rule->value(field, Json())) {
        const Json value = labels.value(kube::TextAt(key, ""), Json());
        if (value.is_null()) continue;
        Require({{"key", key}, {"operator", op}, {"values", Json::array({value})}}, rule);
      }
      rule->erase(field);
    }
    return true;
  }

  void CountItself(Json* constraint) const {
    if (!ResolveLabelKeys(constraint)) return;
    Json& selector = (*constraint)["labelSelector"];
    if (!Selects(selector, LabelsOf(placeholder_.member))) return;
    std::set<std::string> names{PlaceholderName(cluster_, placeholder_.member.gid)};
    for (const ServerPod& other : placeholder_.others) {
      if (Selects(selector, LabelsOf(other))) names.insert(other.name);
    }
    selector = SelectorOfPods(names);
  }

  void IgnoreMember(Json* term) const {
    if (ResolveLabelKeys(term)) Require(ByPodName("NotIn", {placeholder_.member.name}), term);
  }

  // If the term keeps other groups away, turns it into a term against their placeholders.
  bool AvoidRivals(Json* term) const {
    std::set<std::string> names;
    for (const ServerPod& other : placeholder_.others) {
      if (other.gid != placeholder_.member.gid &&
          Selects(kube::PartAt(*term, "/labelSelector"), LabelsOf(other))) {
        names.insert(PlaceholderName(cluster_, other.gid));
      }
    }
    if (!names.empty()) (*term)["labelSelector"] = SelectorOfPods(names);
    return !names.empty();
  }

  const api::Cluster& cluster_;
  const Placeholder& placeholder_;
  const Json meta_labels_;
  const Json shard_labels_;
};

// A node must meet one of the pod's own terms, and one of `terms`.
void RequireNodeTerms(const Json& terms, Json* spec) {
  constexpr char kTerms[] =
      "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
  if (terms.empty()) return;
  Json both = Json::array();
  for (const Json& own : kube::PartAt(*spec, kTerms)) {
    for (Json term : terms) {
      for (const auto& [field, requirements] : own.items()) {
        for (const Json& requirement : requirements) term[field].push_back(requirement);
      }
      both.push_back(std::move(term));
    }
  }
  Json overlay;
  overlay[Json::json_pointer(kTerms)] = both.empty() ? terms : both;
  Overlay(overlay, spec);
}

// A missing request would follow the limit. Extended resources must request their limit.
// A request of zero would pass an overdrawn quota, which then refuses the successor.
void RequestLittle(Json* container) {
  Json resources{{"requests", {{"cpu", "1m"}, {"memory", "1Mi"}}}};
  for (const auto& [name, limit] : kube::PartAt(*container, "/resources/limits").items()) {
    if (name != "cpu" && name != "memory" && name != "ephemeral-storage") continue;
    resources["limits"][name] = limit;
    resources["requests"].emplace(name, "1Mi");
  }
  (*container)["resources"] = std::move(resources);
}

// The admin port stays open for the kubelet. A PodMonitor scrapes only named ports.
void IsolateServer(Json* container) {
  for (Json& arg : (*container)["args"]) {
    const std::string text = kube::TextAt(arg, "");
    if (!text.starts_with("--listen=")) continue;
    arg = "--listen=127.0.0.1:" + text.substr(text.rfind(':') + 1);
  }
  for (Json& port : (*container)["ports"]) {
    if (port.is_object()) port.erase("name");
  }
  for (const char* probe : {"startupProbe", "livenessProbe", "readinessProbe"}) {
    container->merge_patch({{probe, {{"httpGet", {{"port", kAdminPort}}}}}});
  }
  (*container)["readinessProbe"]["httpGet"]["path"] = "/startupz";
}

// The PVC lacks the operator's labels, so no task takes it for a member's PVC.
Json TestVolume(const api::Cluster& cluster, const Placeholder& placeholder) {
  if (placeholder.claim.is_null()) return {{"name", "data"}, {"emptyDir", Json::object()}};
  Json claim{{"spec", placeholder.claim}};
  if (!cluster.common_labels.empty()) claim["metadata"]["labels"] = cluster.common_labels;
  for (const Json* annotations : {&cluster.common_annotations,
                                  &cluster.ServersOf(placeholder.member.gid).storage_annotations}) {
    if (!annotations->empty()) claim["metadata"]["annotations"].update(*annotations);
  }
  return {{"name", "data"}, {"ephemeral", {{"volumeClaimTemplate", std::move(claim)}}}};
}

}  // namespace

Desired PlaceholderJob(const api::Cluster& cluster, const Placeholder& placeholder) {
  const uint64_t gid = placeholder.member.gid;
  const std::string name = PlaceholderName(cluster, gid);
  Json pod = ServerPods(cluster, gid);
  SetSpread(cluster, gid, placeholder.spread, &pod);
  Json& labels = pod["metadata"]["labels"];
  labels.erase(api::kGroupLabel);
  labels.update({{kComponentLabel, kPlaceholderComponent}, {kPodNameLabel, name}});
  pod["metadata"]["annotations"].update(
      {{kReplacesAnnotation, placeholder.member.name}, {"karpenter.sh/do-not-disrupt", "true"}});
  Json& spec = pod["spec"];
  SuccessorRules(cluster, placeholder).Rewrite(&spec);
  RequireNodeTerms(placeholder.node_terms, &spec);
  for (Json& container : spec["containers"]) {
    if (kube::TextAt(container, "/name") == ContainerName(gid)) IsolateServer(&container);
    if (!placeholder.needs_room && container.is_object()) RequestLittle(&container);
  }
  Overlay({{"restartPolicy", "OnFailure"},
           {"terminationGracePeriodSeconds", 1},
           {"volumes", Json::array({TestVolume(cluster, placeholder)})}},
          &spec);
  return Owned(kube::kJob, cluster, name, Labels(cluster, kPlaceholderComponent),
               {{"metadata", {{"annotations", {{kReplacesAnnotation, placeholder.member.name}}}}},
                {"spec", {{"backoffLimit", kPlaceholderRestarts}, {"template", std::move(pod)}}}});
}

}  // namespace kdb::resources
