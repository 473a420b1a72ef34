#include "operator/tasks/restarting/templates.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/placement.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/storage/claim_templates.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

using kube::Json;

// On a StatefulSet, as JSON: the canary's `pod` and `uid`, the time `since`, and the `previous`
// template.
constexpr char kCanaryAnnotation[] = "kdb.eraft.io/canary";
// On a StatefulSet: no pod has been ready with its template, so the template is not worth keeping.
constexpr char kUntriedAnnotation[] = "kdb.eraft.io/untried";
// On the group's Service, for a StatefulSet that is recreated: its template and annotations.
constexpr char kSavedAnnotation[] = "kdb.eraft.io/saved-template";
// A server has one minute to stop.
constexpr int64_t kCanaryMillis = 90'000;

// Null if the annotation is missing or damaged.
Json JsonAnnotation(const Json& object, const char* key) {
  const std::string text = kube::AnnotationOf(object, key);
  if (text.empty()) return {};
  Json value = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  return value.is_object() ? value : Json();
}

const Json& TemplateOf(const Json& set) { return kube::PartAt(set, "/spec/template"); }

// Returns the StatefulSet, or else the parts that its Service has saved, or else null.
absl::StatusOr<kube::Object> PresentOrSavedSet(const Scope& scope, uint64_t gid) {
  const std::string name = resources::ServersName(scope.cluster, gid);
  KDB_ASSIGN_OR_RETURN(kube::Object set, Newest(scope, kube::kStatefulSet, name));
  if (set != nullptr) return set;
  const absl::StatusOr<Json> service = scope.api.Get(kube::kService, scope.cluster.ns, name);
  if (absl::IsNotFound(service.status())) return nullptr;
  KDB_RETURN_IF_ERROR(service.status());
  Json saved = JsonAnnotation(*service, kSavedAnnotation);
  if (!IsOwned(scope.cluster, *service) || !TemplateOf(saved).is_object()) return nullptr;
  return std::make_shared<const Json>(std::move(saved));
}

// The peers come first: a peer that is lost must return with the previous template. If Kubernetes
// refuses the successor, the previous template returns only when the group needs the member.
bool AwaitsSuccessor(const Scope& scope, uint64_t gid, const Json& canary) {
  const auto server = std::ranges::find(scope.servers, kube::TextAt(canary, "/pod"), &Server::pod);
  if (server == scope.servers.end() || scope.cluster.hibernate) return false;
  const std::string uid = kube::TextAt(canary, "/uid");
  const bool late = scope.wall_millis - kube::At<int64_t>(canary, "/since", 0) >= kCanaryMillis;
  for (const Server* peer : scope.Group(gid)) {
    if (peer == &*server) continue;
    if ((!uid.empty() && IsRestarting(scope, *peer)) || (late && !scope.Votes(*peer))) return false;
  }
  // After an error, the previous template is the safe choice.
  const absl::StatusOr<Json> pod = scope.api.Get(kube::kPod, scope.cluster.ns, server->pod);
  if (!pod.ok()) return absl::IsNotFound(pod.status());
  if (kube::UidOf(*pod) != uid) return false;
  return (kube::IsDeleting(*pod) && !AbsenceOfNode(scope, *pod)) ||
         ClaimIsBeingDeleted(scope, *server).value_or(false);
}

bool IsReadyWith(const Scope& scope, const Server& server, const Json& pod_template) {
  const kube::Object pod = scope.PodOf(server);
  return pod != nullptr && IsReady(*pod) && StampOf(*pod) == StampOf(pod_template);
}

bool AnyIsReadyWith(const Scope& scope, uint64_t gid, const Json& pod_template) {
  return std::ranges::any_of(scope.Group(gid), [&](const Server* server) {
    return IsReadyWith(scope, *server, pod_template);
  });
}

bool IsUntried(const Scope& scope, uint64_t gid, const Json& set, const Json& resting) {
  return !kube::AnnotationOf(set, kUntriedAnnotation).empty() &&
         !AnyIsReadyWith(scope, gid, resting);
}

// The group serves, and a pod with the resting template could join the other pods.
bool IsWorthKeeping(const Scope& scope, uint64_t gid, const Json& set, const Json& resting) {
  const int tls_steps =
      static_cast<int>(resources::TlsOf(resting).step) - static_cast<int>(scope.pod_tls.step);
  return scope.IsCore(gid) && kube::At<int>(set, "/spec/replicas", 1) > 0 &&
         !IsUntried(scope, gid, set, resting) && std::abs(tls_steps) <= 1;
}

// A group keeps the architecture that it joins with, so a new cluster must change it at once.
bool MustStartElsewhere(const Scope& scope, const Json& resting, const Json& wanted) {
  constexpr char kArchitecture[] = "/spec/nodeSelector/kubernetes.io~1arch";
  const std::string architecture = kube::TextAt(wanted, kArchitecture);
  const std::string before = kube::TextAt(resting, kArchitecture);
  return scope.cluster_id.empty() && !before.empty() && architecture != before;
}

// The last pod with the previous template is gone, or is the canary.
bool RestartsAreOver(const Scope& scope, uint64_t gid, const Json& previous, const Json& wanted,
                     const Server* canary) {
  const std::vector<const Server*> servers = scope.Group(gid);
  const auto is_done = [&](const Server* server) {
    return server == canary || IsReadyWith(scope, *server, wanted);
  };
  const auto has_left = [&](const Server* server) {
    const kube::Object pod = scope.PodOf(*server);
    return pod != nullptr && StampOf(*pod) != StampOf(previous);
  };
  return std::ranges::all_of(servers, is_done) ||
         (std::ranges::all_of(servers, has_left) && AnyIsReadyWith(scope, gid, wanted));
}

// Builds the objects of one group, and writes them.
class GroupWriter {
 public:
  // `present` is null for a new group, and must outlive the writer.
  GroupWriter(Scope& scope, uint64_t gid, const Json& present)
      : scope_(scope), gid_(gid), present_(present), objects_(ServerObjects(scope, gid)) {}

  Outcome Write(const Server* canary, const std::optional<resources::Spread>& spread) {
    Json resting = RestingTemplate(present_);
    const resources::Spread usual = ChooseSpread(scope_, gid_, resources::SpreadOf(resting));
    if (const auto stamp =
            resting.is_null() ? std::nullopt : StampOfKeptTemplate(scope_, present_)) {
      Rest(resting, *stamp);
    }
    GiveSpread(usual, &Template());
    Json wanted = Template();
    const bool changes = resting.is_null() || StampOf(resting) != StampOf(wanted);
    Outcome accepted;
    if (changes && !resting.is_null() && IsWorthKeeping(scope_, gid_, present_, resting) &&
        !MustStartElsewhere(scope_, resting, wanted) &&
        !RestartsAreOver(scope_, gid_, resting, wanted, canary)) {
      accepted = TryApply(scope_, Of(kube::kStatefulSet));
      GiveSpread(usual, &resting);
      Rest(resting, StampOf(present_));
    } else if (changes ? !AnyIsReadyWith(scope_, gid_, wanted)
                       : IsUntried(scope_, gid_, present_, wanted)) {
      Annotations()[kUntriedAnnotation] = "true";
    }
    SaveInService(usual);
    if (canary == nullptr) {
      KeepCanary(wanted);
    } else {
      GiveSpread(spread.value_or(usual), &wanted);
      if (wanted != Template()) StartCanary(*canary, std::move(wanted));
    }
    KeepWorse(ApplyAll(scope_, std::move(objects_)), &accepted);
    return accepted;
  }

 private:
  resources::Desired& Of(const kube::Kind& kind) {
    return *std::ranges::find(objects_, kind, &resources::Desired::kind);
  }
  Json& Template() { return Of(kube::kStatefulSet).object["spec"]["template"]; }
  Json& Annotations() { return Of(kube::kStatefulSet).object["metadata"]["annotations"]; }

  void GiveSpread(const resources::Spread& spread, Json* pod) const {
    resources::SetSpread(scope_.cluster, gid_, spread, pod);
  }

  void Rest(const Json& pod_template, const std::string& stamp) {
    Template() = pod_template;
    Annotations()[resources::kStampAnnotation] = stamp;
  }

  void SaveInService(const resources::Spread& spread) {
    const std::string stamp =
        resources::TemplateStamp(scope_.cluster, resources::ComponentOf(gid_));
    // If no pod is ready when the successor is made, only this record shows that the template
    // works.
    const bool is_recreated =
        !present_.is_null() && !MakesClaimsWith(scope_, gid_, StorageOfNewClaims(scope_, gid_));
    if (spread.most == 0 && StampOf(Template()) == stamp && !is_recreated) return;
    Json saved{{"metadata", Of(kube::kStatefulSet).object["metadata"]}};
    saved["spec"]["template"] = Template();
    Of(kube::kService).object["metadata"]["annotations"][kSavedAnnotation] = saved.dump();
  }

  void Offer(Json canary, Json pod_template) {
    canary["previous"] = std::exchange(Template(), std::move(pod_template));
    Annotations()[kCanaryAnnotation] = canary.dump();
  }

  void StartCanary(const Server& server, Json wanted) {
    const kube::Object pod = scope_.PodOf(server);
    Offer({{"pod", server.pod},
           {"uid", pod == nullptr ? "" : kube::UidOf(*pod)},
           {"since", scope_.wall_millis}},
          std::move(wanted));
  }

  // The canary keeps its spread, but follows a spec that has changed again.
  void KeepCanary(Json wanted) {
    Json canary = JsonAnnotation(present_, kCanaryAnnotation);
    if (!AwaitsSuccessor(scope_, gid_, canary)) return;
    GiveSpread(resources::SpreadOf(TemplateOf(present_)), &wanted);
    if (wanted != Template()) Offer(std::move(canary), std::move(wanted));
  }

  Scope& scope_;
  const uint64_t gid_;
  const Json& present_;
  std::vector<resources::Desired> objects_;
};

Outcome WriteGroup(Scope& scope, uint64_t gid, const Server* canary,
                   const std::optional<resources::Spread>& spread) {
  const absl::StatusOr<kube::Object> present = PresentOrSavedSet(scope, gid);
  if (!present.ok()) return ApiError(present.status());
  const Json none;
  return GroupWriter(scope, gid, *present == nullptr ? none : **present).Write(canary, spread);
}

// ApplyServers reports the error of the call.
kube::Object NewestSet(const Scope& scope, uint64_t gid) {
  return Newest(scope, kube::kStatefulSet, resources::ServersName(scope.cluster, gid))
      .value_or(scope.SetOf(gid));
}

// The server has the new template and does not work. A server that only lacks its group or a node
// says nothing about the template.
bool FailsWithNewTemplate(const Scope& scope, const Server& server, const kube::Json& pod) {
  if (kube::TextAt(pod, "/spec/nodeName").empty() || AbsenceOfNode(scope, pod)) return false;
  return ProblemOf(pod) || !server.status || scope.KeepsUp(server) ||
         server.status->trouble_code() == shardpb::StatusReply::DISK_FULL;
}

}  // namespace

Json RestingTemplate(const Json& set) {
  const Json canary = JsonAnnotation(set, kCanaryAnnotation);
  const Json& previous = kube::PartAt(canary, "/previous");
  return previous.is_object() ? previous : TemplateOf(set);
}

Outcome ApplyGroup(Scope& scope, uint64_t gid) { return WriteGroup(scope, gid, nullptr, {}); }

Outcome MakeCanary(Scope& scope, const Server& server,
                   const std::optional<resources::Spread>& spread) {
  return WriteGroup(scope, server.gid, &server, spread);
}

bool HasCanary(const Scope& scope, uint64_t gid) {
  const kube::Object set = NewestSet(scope, gid);
  return set != nullptr && !kube::AnnotationOf(*set, kCanaryAnnotation).empty();
}

std::optional<std::string> PreviousStamp(const Scope& scope, uint64_t gid) {
  const kube::Object set = NewestSet(scope, gid);
  if (set == nullptr || StampOfKeptTemplate(scope, *set) ||
      StampOf(*set) == resources::TemplateStamp(scope.cluster, resources::ComponentOf(gid))) {
    return std::nullopt;
  }
  return StampOf(RestingTemplate(*set));
}

resources::Spread PresentSpread(const Scope& scope, uint64_t gid) {
  const kube::Object set = NewestSet(scope, gid);
  return set == nullptr ? resources::Spread() : resources::SpreadOf(RestingTemplate(*set));
}

bool IsRestarting(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  return pod == nullptr || (kube::IsDeleting(*pod) && !AbsenceOfNode(scope, *pod));
}

bool NewTemplateIsInDoubt(const Scope& scope, const std::string& component) {
  bool fails = false;
  for (const Server& server : scope.servers) {
    const kube::Object pod =
        resources::ComponentOf(server.gid) == component ? scope.PodOf(server) : nullptr;
    if (pod == nullptr || RunsOldTemplate(scope, server.gid, *pod)) continue;
    if (IsReady(*pod)) return false;
    fails |= FailsWithNewTemplate(scope, server, *pod);
  }
  return fails;
}

}  // namespace kdb::tasks
