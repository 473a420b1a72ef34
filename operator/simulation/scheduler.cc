#include "operator/simulation/scheduler.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "operator/simulation/pods.h"
#include "operator/simulation/selectors.h"
#include "operator/simulation/storage.h"

namespace kdb::simulation {
namespace {

using kube::NameOf;
using kube::PartAt;
using kube::TextAt;

constexpr char kRequiredAffinity[] =
    "/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution";
constexpr char kRequiredAntiAffinity[] =
    "/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution";
constexpr char kPreferredAntiAffinity[] =
    "/spec/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution";

// Empty if the node lacks the term's label.
std::string DomainOf(const Json& node, const Json& term) {
  return kube::LabelOf(node, TextAt(term, "/topologyKey"));
}

bool ShareDomain(const Json& a, const Json& b, const Json& term) {
  const std::string domain = DomainOf(a, term);
  return !domain.empty() && domain == DomainOf(b, term);
}

// No pod of the simulation tolerates these taints.
const char* TaintOf(const Json& node) {
  if (kube::At<bool>(node, "/spec/unschedulable", false)) return "node(s) were unschedulable";
  return TextAt(node, "/status/conditions/0/status") == "True"
             ? nullptr
             : "node(s) had untolerated taint {node.kubernetes.io/unreachable: }";
}

// The nodes and their pods at one moment. A pod that is being deleted still has its place.
class Layout {
 public:
  explicit Layout(const World& world, const std::set<std::string>& absent = {})
      : world_(world), nodes_(world.All(kube::kNode)) {
    for (const Json* pod : world.All(kube::kPod)) {
      const Json* node = world.Find(kube::kNode, NodeOfPod(*pod));
      const std::string phase = TextAt(*pod, "/status/phase");
      if (node == nullptr || phase == "Succeeded" || phase == "Failed") continue;
      if (!absent.contains(NameOf(*pod))) placed_.push_back({pod, node});
    }
  }

  const std::vector<const Json*>& nodes() const { return nodes_; }
  void AddNode(const Json& node) { nodes_.push_back(&node); }

  int Used(const Json& node) const {
    int used = 0;
    for (const Placed& other : placed_) used += other.node == &node ? MillicoresOf(*other.pod) : 0;
    return used;
  }

  // Returns the reason of the first filter that refuses the node, or null. `claim` may be null.
  const char* Conflict(const Json& pod, const Json* claim, const Json& node) const {
    if (const char* taint = TaintOf(node)) return taint;
    if (!AcceptsNode(pod, node)) return "node(s) didn't match Pod's node affinity/selector";
    if (world_.full_nodes.contains(NameOf(node))) return "Too many pods";
    const int request = MillicoresOf(pod);
    if (request > 0 && Used(node) + request > std::stoi(TextAt(node, "/status/allocatable/cpu"))) {
      return "Insufficient cpu";
    }
    if (const char* why = claim == nullptr ? nullptr : VolumeConflict(world_, *claim, node)) {
      return why;
    }
    if (const char* why = SpreadConflict(pod, node)) return why;
    if (!MeetsAffinity(pod, node)) return "node(s) didn't match pod affinity rules";
    for (const Placed& other : placed_) {
      if (Repels({&pod, &node}, other)) return "node(s) didn't match pod anti-affinity rules";
      if (Repels(other, {&pod, &node})) {
        return "node(s) didn't satisfy existing pods anti-affinity rules";
      }
    }
    return nullptr;
  }

  // The preferences of the other pods count too.
  int Penalty(const Json& pod, const Json& node) const {
    int penalty = 0;
    for (const Placed& other : placed_) {
      penalty += Dislike({&pod, &node}, other) + Dislike(other, {&pod, &node});
    }
    return penalty;
  }

 private:
  struct Placed {
    const Json* pod;
    const Json* node;
  };

  static bool Hits(const Json& term, const Placed& owner, const Placed& other) {
    return ShareDomain(*owner.node, *other.node, term) && TermSelects(term, *owner.pod, *other.pod);
  }

  static bool Repels(const Placed& owner, const Placed& other) {
    const Json& terms = PartAt(*owner.pod, kRequiredAntiAffinity);
    return std::any_of(terms.begin(), terms.end(),
                       [&](const Json& term) { return Hits(term, owner, other); });
  }

  static int Dislike(const Placed& owner, const Placed& other) {
    int sum = 0;
    for (const Json& preference : PartAt(*owner.pod, kPreferredAntiAffinity)) {
      if (Hits(preference["podAffinityTerm"], owner, other)) sum += preference["weight"].get<int>();
    }
    return sum;
  }

  // Only pods that match all terms count. If there is none, the pod may match its own terms.
  bool MeetsAffinity(const Json& pod, const Json& node) const {
    const Json& terms = PartAt(pod, kRequiredAffinity);
    const auto matches = [&](const Json& other) {
      return std::all_of(terms.begin(), terms.end(),
                         [&](const Json& term) { return TermSelects(term, pod, other); });
    };
    bool all_met = true, is_first = true;
    for (const Json& term : terms) {
      if (DomainOf(node, term).empty()) return false;
      bool met = false;
      for (const Placed& other : placed_) {
        if (!matches(*other.pod) || DomainOf(*other.node, term).empty()) continue;
        is_first = false;
        met |= ShareDomain(node, *other.node, term);
      }
      all_met &= met;
    }
    return all_met || (is_first && matches(pod));
  }

  static bool IsHard(const Json& constraint) {
    return TextAt(constraint, "/whenUnsatisfiable") == "DoNotSchedule";
  }

  static bool HasSpreadKeys(const Json& pod, const Json& node) {
    const Json& all = PartAt(pod, "/spec/topologySpreadConstraints");
    return std::none_of(all.begin(), all.end(), [&](const Json& constraint) {
      return IsHard(constraint) && DomainOf(node, constraint).empty();
    });
  }

  // By default, a node that is full, cordoned or down is a domain too.
  std::map<std::string, int> CountByDomain(const Json& pod, const Json& constraint) const {
    std::map<std::string, int> counts;
    for (const Json* node : nodes_) {
      if (!HasSpreadKeys(pod, *node)) continue;
      if (TextAt(constraint, "/nodeAffinityPolicy") != "Ignore" && !AcceptsNode(pod, *node))
        continue;
      if (TextAt(constraint, "/nodeTaintsPolicy") == "Honor" && TaintOf(*node) != nullptr) continue;
      int& count = counts[DomainOf(*node, constraint)];
      for (const Placed& other : placed_) {
        count += other.node == node && !kube::IsDeleting(*other.pod) &&
                 TermSelects(constraint, pod, *other.pod);
      }
    }
    return counts;
  }

  const char* SpreadConflict(const Json& pod, const Json& node) const {
    if (!HasSpreadKeys(pod, node)) {
      return "node(s) didn't match pod topology spread constraints (missing required label)";
    }
    for (const Json& constraint : PartAt(pod, "/spec/topologySpreadConstraints")) {
      if (!IsHard(constraint)) continue;
      const std::map<std::string, int> counts = CountByDomain(pod, constraint);
      const int here = counts.at(DomainOf(node, constraint));
      int least = std::ssize(counts) < kube::At<int>(constraint, "/minDomains", 1) ? 0 : here;
      for (const auto& [domain, count] : counts) least = std::min(least, count);
      if (here + TermSelects(constraint, pod, pod) - least > constraint["maxSkew"].get<int>()) {
        return "node(s) didn't match pod topology spread constraints";
      }
    }
    return nullptr;
  }

  const World& world_;
  std::vector<const Json*> nodes_;
  std::vector<Placed> placed_;
};

// Returns an empty string unless the pod waits for its PVC.
std::string AwaitedClaim(const World& world, const Json& pod) {
  const std::string name = MountedClaim(pod);
  const Json* claim = world.Find(kube::kVolumeClaim, name);
  if (name.empty() || (claim != nullptr && !kube::IsDeleting(*claim))) return "";
  if (claim == nullptr && EphemeralVolumeOf(pod) != nullptr) {
    return fmt::format(
        "waiting for ephemeral volume controller to create the persistentvolumeclaim \"{}\"", name);
  }
  return fmt::format("persistentvolumeclaim \"{}\" {}", name,
                     claim == nullptr ? "not found" : "is being deleted");
}

void MarkUnschedulable(World& world, const Json& pod, const std::string& reasons) {
  const std::string message =
      fmt::format("0/{} nodes are available: {}.", world.api.NamesOf(kube::kNode).size(), reasons);
  if (WhyUnschedulable(pod) == message) return;
  const Json refusal{{"type", "PodScheduled"},
                     {"status", "False"},
                     {"reason", "Unschedulable"},
                     {"message", message}};
  world.Note(fmt::format("{} is pending: {}", NameOf(pod), message));
  world.Patch(kube::kPod, NameOf(pod), {{"status", {{"conditions", Json::array({refusal})}}}});
}

// The order decides between equal nodes, and between pods that want one place.
std::vector<const Json*> InAnyOrder(World& world, std::vector<const Json*> objects) {
  for (size_t left = objects.size(); world.chance && left > 1; --left) {
    std::swap(objects[left - 1], objects[world.chance->Uniform(left)]);
  }
  return objects;
}

void SchedulePod(World& world, const Json& pod) {
  if (const std::string why = AwaitedClaim(world, pod); !why.empty()) {
    return MarkUnschedulable(world, pod, why);
  }
  const Layout layout(world);
  const Json* claim = world.Find(kube::kVolumeClaim, MountedClaim(pod));
  std::map<std::string, int> conflicts;
  std::map<int, const Json*> by_penalty;
  for (const Json* node : InAnyOrder(world, layout.nodes())) {
    if (const char* why = layout.Conflict(pod, claim, *node)) {
      ++conflicts[why];
    } else {
      by_penalty.emplace(layout.Penalty(pod, *node), node);
    }
  }
  if (by_penalty.empty()) {
    std::vector<std::string> reasons;
    for (const auto& [why, nodes] : conflicts) reasons.push_back(fmt::format("{} {}", nodes, why));
    return MarkUnschedulable(world, pod, fmt::format("{}", fmt::join(reasons, ", ")));
  }
  const Json& node = *by_penalty.begin()->second;
  if (claim != nullptr) BindClaim(world, *claim, node);
  world.Note(fmt::format("{} gets {} {}{}", NameOf(pod), NameOf(node),
                         kube::LabelOf(node, kZoneKey),
                         CanNeverStart(pod) ? " with a bad template" : ""));
  world.Patch(kube::kPod, NameOf(pod),
              {{"metadata", {{"finalizers", Json::array({"kubelet"})}}},
               {"spec", {{"nodeName", NameOf(node)}}},
               {"status", {{"conditions", nullptr}}}});
}

}  // namespace

void SchedulePods(World& world) {
  std::vector<const Json*> pods = world.All(kube::kPod);
  std::erase_if(pods, [](const Json* pod) { return !NodeOfPod(*pod).empty(); });
  for (const Json* pod : InAnyOrder(world, pods)) SchedulePod(world, *pod);
}

bool WouldFit(const World& world, const Json& pod, const std::set<std::string>& absent) {
  const Layout layout(world, absent);
  return std::ranges::any_of(layout.nodes(), [&](const Json* node) {
    return layout.Conflict(pod, nullptr, *node) == nullptr;
  });
}

std::optional<std::string> ZoneForNewNode(const World& world, const Json& pod, const Json* claim) {
  if (!AwaitedClaim(world, pod).empty()) return std::nullopt;
  for (const std::string& zone : world.zones) {
    if (world.down_zones.contains(zone)) continue;
    const Json node = world.NextNode(zone);
    Layout layout(world);
    layout.AddNode(node);
    if (layout.Conflict(pod, claim, node) == nullptr) return zone;
  }
  return std::nullopt;
}

int UsedMillicores(const World& world, const std::string& node) {
  return Layout(world).Used(*world.Find(kube::kNode, node));
}

}  // namespace kdb::simulation
