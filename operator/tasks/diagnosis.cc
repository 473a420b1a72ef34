#include "operator/tasks/diagnosis.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "operator/resources/names.h"
#include "operator/resources/spread.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/obstacles.h"
#include "operator/tasks/rollouts.h"

namespace kdb::tasks {
namespace {

constexpr int64_t kUsualStartSeconds = 60;
constexpr size_t kMostDiagnosedPods = 5;

// Null if there is none. An earlier object of the same name does not count.
kube::Json NewestEvent(const Scope& scope, const kube::Json& object, const std::string& type,
                       const std::string& reason = "") {
  const std::string uid = kube::UidOf(object);
  const auto events = scope.api.List(
      kube::kEvent,
      {.ns = scope.cluster.ns, .fields = fmt::format("involvedObject.uid={},type={}", uid, type)});
  kube::Json newest;
  // The condition is right without the quote, and the next pass asks again.
  if (!events.ok()) return newest;
  const bool has_node = !kube::TextAt(object, "/spec/nodeName").empty();
  for (const kube::Json& event : kube::PartAt(*events, "/items")) {
    if (!reason.empty() && kube::TextAt(event, "/reason") != reason) continue;
    if (has_node && kube::TextAt(event, "/reason") == "FailedScheduling") continue;
    if (kube::TextAt(event, "/involvedObject/uid") == uid && kube::TextAt(event, "/type") == type &&
        kube::TextAt(event, "/lastTimestamp") >= kube::TextAt(newest, "/lastTimestamp")) {
      newest = event;
    }
  }
  return newest;
}

// Returns an empty string if there is none.
std::string NewestWarning(const Scope& scope, const kube::Json& object) {
  const kube::Json event = NewestEvent(scope, object, "Warning");
  return event.is_null() ? ""
                         : kube::TextAt(event, "/reason") + ": " + kube::TextAt(event, "/message");
}

bool PullsImage(const Scope& scope, const kube::Json& pod) {
  return kube::TextAt(NewestEvent(scope, pod, "Normal"), "/reason") == "Pulling";
}

bool IsBeingCreated(const kube::Json& pod) {
  return kube::TextAt(pod, "/status/phase") == "Pending" && !kube::IsDeleting(pod) &&
         !kube::TextAt(pod, "/spec/nodeName").empty();
}

std::string DescribePod(const Scope& scope, const kube::Json& pod) {
  const std::string name = kube::NameOf(pod);
  if (const auto absence = AbsenceOfNode(scope, pod)) {
    return fmt::format("pod {} is unavailable, because {}", name, absence->what);
  }
  if (const auto problem = DiagnosePod(scope, pod)) {
    return problem->message + AdviceOnPlacement(scope, pod) + AdviceForHeldPod(scope, pod);
  }
  const char* state = kube::IsDeleting(pod) ? "has not stopped"
                      : kube::TextAt(pod, "/status/phase") == "Pending"
                          ? "has not started"
                          : "is running, but is not healthy";
  const std::string warning = NewestWarning(scope, pod);
  return fmt::format("pod {} {}{}", name, state, warning.empty() ? "" : ": " + warning);
}

bool BelongsTo(const kube::Json& pod, const Awaited& awaited) {
  const std::string name = kube::NameOf(pod);
  // A wait for a restart may name the owner of the pods.
  if (awaited.kind == kube::kPod && name == awaited.name) return true;
  if (awaited.kind == kube::kVolumeClaim) return resources::ClaimName(name) == awaited.name;
  return !awaited.name.empty() && name.starts_with(awaited.name + "-");
}

// A server that does not answer holds up its peers, whichever of them the wait names.
bool IsSuspect(const Scope& scope, const kube::Json& pod, const Awaited& awaited) {
  if (HasEnded(pod)) return false;
  const auto server = std::ranges::find(scope.servers, kube::NameOf(pod), &Server::pod);
  if (server != scope.servers.end() && !server->status) return true;
  // An old proxy stays until a new one is ready.
  const std::string proxies = resources::ProxyName(scope.cluster) + "-";
  const bool sibling = awaited.name.starts_with(proxies) && kube::NameOf(pod).starts_with(proxies);
  if (!sibling && !BelongsTo(pod, awaited)) return false;
  return kube::IsDeleting(pod) || (server == scope.servers.end() && !IsReady(pod));
}

// A StatefulSet makes no pod while its claim is being deleted.
void DescribeHeldClaims(const Scope& scope, std::vector<std::string>* causes) {
  for (const Server& server : scope.servers) {
    const kube::Object claim = scope.ClaimOf(server);
    if (claim == nullptr || !kube::IsDeleting(*claim) || scope.PodOf(server) != nullptr) continue;
    causes->push_back(fmt::format("the deleted PVC {} waits for its finalizers {}",
                                  kube::NameOf(*claim),
                                  kube::PartAt(*claim, "/metadata/finalizers").dump()));
  }
}

}  // namespace

std::optional<Problem> DiagnosePod(const Scope& scope, const kube::Json& pod) {
  if (auto problem = ProblemOf(pod)) return problem;
  const int64_t age_s = scope.wall_millis / 1000 - SecondsAt(pod, "/metadata/creationTimestamp");
  if (!IsBeingCreated(pod) || age_s < kUsualStartSeconds) return std::nullopt;
  const std::string warning = NewestWarning(scope, pod);
  if (warning.empty() || PullsImage(scope, pod)) return std::nullopt;
  // A volume that another node still has takes six minutes to come over.
  return Problem{"PodNotStarted",
                 fmt::format("pod {} has not started: {}", kube::NameOf(pod), warning),
                 std::chrono::minutes(6)};
}

std::string AdviceForHeldPod(const Scope& scope, const kube::Json& pod) {
  const auto server = std::ranges::find(scope.servers, kube::NameOf(pod), &Server::pod);
  if (server == scope.servers.end() || !RunsOldTemplate(scope, server->gid, pod)) return "";
  // After an error, the next pass asks again.
  if (!ClaimIsBeingDeleted(scope, *server).value_or(false)) return "";
  return ". Its PVC is being deleted, so correct the pod itself, or delete it and lose its data";
}

std::string AdviceOnPlacement(const Scope& scope, const kube::Json& pod) {
  const resources::Spread spread = resources::SpreadOf(pod);
  if (HasNode(pod) || spread.most == 0 || spread.placement > scope.cluster.placement) return "";
  const std::string places = spread.placement == api::Placement::kNodes
                                 ? "on three nodes"
                                 : fmt::format(
                                       "in three zones (node label {}), and zonal volumes need a "
                                       "class with WaitForFirstConsumer",
                                       resources::kZoneLabel);
  return fmt::format(". The group needs room {}: provide that, or set spec.placement to Preferred",
                     places);
}

std::string TroubleOfEphemeralClaim(const Scope& scope, const kube::Json& pod) {
  const auto claim =
      scope.api.Get(kube::kVolumeClaim, scope.cluster.ns, kube::NameOf(pod) + "-data");
  const kube::Json event = claim.ok() ? NewestEvent(scope, *claim, "Warning")
                                      : NewestEvent(scope, pod, "Warning", "FailedBinding");
  return event.is_null() ? "" : "; " + kube::TextAt(event, "/message");
}

std::string Diagnose(const Scope& scope, const Awaited& awaited) {
  std::vector<kube::Object> pods = scope.store.Of(kube::kPod, scope.cluster.ns, scope.cluster.name);
  std::erase_if(pods, [&](const kube::Object& pod) { return !IsSuspect(scope, *pod, awaited); });
  std::stable_partition(pods.begin(), pods.end(),
                        [&](const kube::Object& pod) { return BelongsTo(*pod, awaited); });
  pods.resize(std::min(pods.size(), kMostDiagnosedPods));
  std::vector<std::string> causes;
  for (const kube::Object& pod : pods) causes.push_back(DescribePod(scope, *pod));
  DescribeHeldClaims(scope, &causes);
  const kube::Object object = scope.store.Get(awaited.kind, scope.cluster.ns, awaited.name);
  const std::string warning =
      object == nullptr || awaited.kind == kube::kPod ? "" : NewestWarning(scope, *object);
  if (!warning.empty()) {
    causes.push_back(fmt::format("{} {}: {}", awaited.kind.name, awaited.name, warning));
  }
  return fmt::format("{}", fmt::join(causes, "; "));
}

bool AnyPodIsStarting(const Scope& scope) {
  const auto is_starting = [&](const kube::Object& pod) {
    if (kube::IsDeleting(*pod) || AbsenceOfNode(scope, *pod)) return false;
    if (IsBeingCreated(*pod)) return !ProblemOf(*pod) && PullsImage(scope, *pod);
    return std::ranges::any_of(kube::PartAt(*pod, "/status/containerStatuses"),
                               [](const kube::Json& container) {
                                 return !kube::PartAt(container, "/state/running").is_null() &&
                                        !kube::At<bool>(container, "/started", true);
                               });
  };
  return std::ranges::any_of(scope.store.Of(kube::kPod, scope.cluster.ns, scope.cluster.name),
                             is_starting);
}

}  // namespace kdb::tasks
