#include "operator/simulation/controllers.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "operator/resources/names.h"
#include "operator/simulation/pods.h"
#include "operator/simulation/storage.h"
#include "operator/tasks/pods.h"

namespace kdb::simulation {
namespace {

using kube::NameOf;
using kube::TextAt;

constexpr char kRevisionLabel[] = "controller-revision-hash";
constexpr char kTemplateLabel[] = "pod-template-hash";
constexpr char kOwnerUid[] = "/metadata/ownerReferences/0/uid";

// The template's stamp changes with everything that the simulation changes in it.
std::string RevisionOf(const Json& owner) {
  return TextAt(owner, "/spec/template/metadata/annotations/kdb.eraft.io~1template");
}

Json OwnerReferences(const Json& owner) {
  return Json::array({Json{
      {"kind", TextAt(owner, "/kind")}, {"name", NameOf(owner)}, {"uid", kube::UidOf(owner)}}});
}

void SetStatus(World& world, const kube::Kind& kind, const Json& object, const Json& status) {
  if (kube::PartAt(object, "/status") != status)
    world.Patch(kind, NameOf(object), {{"status", status}});
}

}  // namespace

void Warn(World& world, const Json& object, const std::string& reason, const std::string& message) {
  const std::string name = "warning-" + kube::UidOf(object);
  const Json* last = world.Find(kube::kEvent, name);
  if (last != nullptr && TextAt(*last, "/message") == message) return;
  world.Delete(kube::kEvent, name);
  world.Create(kube::kEvent,
               {{"metadata", {{"name", name}}},
                {"involvedObject", {{"name", NameOf(object)}, {"uid", kube::UidOf(object)}}},
                {"type", "Warning"},
                {"reason", reason},
                {"message", message},
                {"lastTimestamp", world.Timestamp()}});
}

void Controllers::Step() {
  CollectGarbage();
  ReleaseClaims();
  for (const Json* set : world_.All(kube::kStatefulSet)) RunSet(*set);
  for (const Json* deployment : world_.All(kube::kDeployment)) RunDeployment(*deployment);
  for (const Json* job : world_.All(kube::kJob)) RunJob(*job);
  MakeEphemeralClaims();
}

void Controllers::OnDelete(const kube::Kind&, const Json& object, const kube::Deletion& how) {
  (how.orphan ? orphaning_owners_ : deleted_owners_).insert(kube::UidOf(object));
}

bool Controllers::MayEvict(const std::string& pod) const {
  const Json* victim = world_.Find(kube::kPod, pod);
  if (victim == nullptr) return true;
  const Json* set =
      world_.Find(kube::kStatefulSet, TextAt(*victim, "/metadata/ownerReferences/0/name"));
  if (set == nullptr) return true;
  const auto ready = [](const Json* other) { return tasks::IsReady(*other); };
  return std::ranges::count_if(PodsOf(*set), ready) >= kube::At<int>(*set, "/spec/replicas", 0);
}

void Controllers::Fire(const std::string& cron_job) {
  const Json* cron = world_.Find(kube::kCronJob, cron_job);
  if (cron == nullptr || kube::At<bool>(*cron, "/spec/suspend", false)) return;
  for (const Json* job : world_.All(kube::kJob)) {
    if (TextAt(*job, kOwnerUid) != kube::UidOf(*cron)) continue;
    if (kube::PartAt(*job, "/status/conditions").empty()) return;
    world_.Delete(kube::kJob, NameOf(*job));
  }
  Json job = (*cron)["spec"]["jobTemplate"];
  job["kind"] = kube::kJob.name;
  job["metadata"]["name"] = fmt::format("{}-{}", cron_job, ++made_);
  job["metadata"]["ownerReferences"] = OwnerReferences(*cron);
  world_.Create(kube::kJob, job);
}

void Controllers::CollectGarbage() {
  for (const std::string& owner : std::exchange(orphaning_owners_, {})) {
    for (const Json* pod : world_.All(kube::kPod)) {
      if (TextAt(*pod, kOwnerUid) != owner) continue;
      world_.Patch(kube::kPod, NameOf(*pod), {{"metadata", {{"ownerReferences", nullptr}}}});
    }
  }
  while (!deleted_owners_.empty()) {
    const std::set<std::string> owners = std::exchange(deleted_owners_, {});
    for (const kube::Kind& kind : kube::kWatchedKinds) {
      for (const Json* object : world_.All(kind)) {
        if (owners.contains(TextAt(*object, kOwnerUid))) world_.Delete(kind, NameOf(*object));
      }
    }
    for (const std::string& uid : owners) world_.Delete(kube::kEvent, "warning-" + uid);
  }
}

// A deleted claim stays while a pod with a node uses it. Then its volume goes, too.
void Controllers::ReleaseClaims() {
  for (const Json* claim : world_.All(kube::kVolumeClaim)) {
    if (!kube::IsDeleting(*claim)) continue;
    const std::string name = NameOf(*claim), volume = TextAt(*claim, "/spec/volumeName");
    const auto uses = [&](const Json* pod) {
      return !NodeOfPod(*pod).empty() && MountedClaim(*pod) == name;
    };
    if (std::ranges::any_of(world_.All(kube::kPod), uses)) continue;
    world_.Patch(kube::kVolumeClaim, name, {{"metadata", {{"finalizers", nullptr}}}});
    ReclaimVolume(world_, volume);
  }
}

std::vector<const Json*> Controllers::PodsOf(const Json& owner) const {
  const std::string uid = kube::UidOf(owner);
  std::vector<const Json*> pods = world_.All(kube::kPod);
  std::erase_if(pods, [&](const Json* pod) { return TextAt(*pod, kOwnerUid) != uid; });
  return pods;
}

bool Controllers::Make(const kube::Kind& kind, const Json& owner, Json object) {
  object["kind"] = kind.name;
  object["metadata"]["namespace"] = kNamespace;
  const absl::Status status = world_.api.Create(kind, object).status();
  if (status.ok()) {
    world_.Delete(kube::kEvent, "warning-" + kube::UidOf(owner));
  } else {
    Warn(world_, owner,
         TextAt(owner, "/kind") == kube::kPod.name ? "FailedBinding" : "FailedCreate",
         fmt::format("{} of {}: {}", kind.plural, NameOf(owner), std::string(status.message())));
  }
  return status.ok();
}

bool Controllers::MakePod(const Json& owner, const std::string& name) {
  Json pod = PodFrom(owner, name);
  pod["metadata"]["ownerReferences"] = OwnerReferences(owner);
  const bool of_set = TextAt(owner, "/kind") == kube::kStatefulSet.name;
  pod["metadata"]["labels"][of_set ? kRevisionLabel : kTemplateLabel] = RevisionOf(owner);
  return Make(kube::kPod, owner, std::move(pod));
}

bool Controllers::MakeClaim(const Json& owner, const std::string& name, Json claim) {
  claim["metadata"]["name"] = name;
  claim["metadata"]["finalizers"] = Json::array({"kubernetes.io/pvc-protection"});
  claim["spec"].emplace("storageClassName", world_.default_class);
  claim["status"]["phase"] = "Pending";
  return Make(kube::kVolumeClaim, owner, std::move(claim));
}

void Controllers::MakeEphemeralClaims() {
  for (const Json* pod : world_.All(kube::kPod)) {
    const Json* volume = EphemeralVolumeOf(*pod);
    if (volume == nullptr || kube::IsDeleting(*pod) ||
        world_.Find(kube::kVolumeClaim, MountedClaim(*pod)) != nullptr) {
      continue;
    }
    Json claim = (*volume)["ephemeral"]["volumeClaimTemplate"];
    claim["metadata"]["ownerReferences"] = OwnerReferences(*pod);
    MakeClaim(*pod, MountedClaim(*pod), std::move(claim));
  }
}

void Controllers::RunSet(const Json& set) {
  constexpr int kMostPods = 5;
  int pods = 0;
  bool refused = false;  // the first refusal ends the creation of objects
  for (int ordinal = 0; ordinal < kMostPods; ++ordinal) {
    const std::string name = fmt::format("{}-{}", NameOf(set), ordinal);
    const Json* pod = world_.Find(kube::kPod, name);
    pods += pod != nullptr ? 1 : 0;
    if (ordinal >= set["spec"]["replicas"]) {
      if (pod != nullptr && !kube::IsDeleting(*pod)) {
        world_.actor = Actor::kOperator;  // it has lowered the number
        world_.Delete(kube::kPod, name);
        world_.actor = Actor::kKubernetes;
      }
      continue;
    }
    const Json* claim = world_.Find(kube::kVolumeClaim, resources::ClaimName(name));
    if (!refused && claim == nullptr) {
      refused = !MakeClaim(set, resources::ClaimName(name), set["spec"]["volumeClaimTemplates"][0]);
    }
    if (!refused && pod == nullptr && (claim == nullptr || !kube::IsDeleting(*claim)))
      refused = !MakePod(set, name);
    if (pod != nullptr && TextAt(*pod, kOwnerUid) != kube::UidOf(set)) {
      world_.Patch(kube::kPod, name, {{"metadata", {{"ownerReferences", OwnerReferences(set)}}}});
    }
  }
  SetStatus(world_, kube::kStatefulSet, set,
            {{"observedGeneration", set["metadata"]["generation"]},
             {"updateRevision", RevisionOf(set)},
             {"replicas", pods}});
}

// Starts a new pod within maxSurge, and stops an old pod within maxUnavailable.
void Controllers::RunDeployment(const Json& deployment) {
  const int wanted = deployment["spec"]["replicas"];
  const auto is_new = [&](const Json* pod) {
    return kube::LabelOf(*pod, kTemplateLabel) == RevisionOf(deployment);
  };
  const auto is_ready = [](const Json* pod) { return tasks::IsReady(*pod); };
  std::vector<const Json*> pods = PodsOf(deployment);
  std::erase_if(pods, [](const Json* pod) { return kube::IsDeleting(*pod); });
  const auto updated = static_cast<int>(std::ranges::count_if(pods, is_new));
  const auto ready = static_cast<int>(std::ranges::count_if(pods, is_ready));
  const Json& limits = deployment["spec"]["strategy"];
  const int most = wanted + kube::At<int>(limits, "/rollingUpdate/maxSurge", 0);
  const int fewest_ready = wanted - kube::At<int>(limits, "/rollingUpdate/maxUnavailable", 0);
  Json conditions = Json::array();
  if (updated < wanted && std::ssize(pods) < most &&
      !MakePod(deployment, fmt::format("{}-{}", NameOf(deployment), ++made_))) {
    conditions.push_back({{"type", "ReplicaFailure"}, {"status", "True"}});
  }
  SetStatus(world_, kube::kDeployment, deployment,
            {{"observedGeneration", deployment["metadata"]["generation"]},
             {"conditions", conditions},
             {"replicas", pods.size()},
             {"updatedReplicas", updated},
             {"readyReplicas", ready}});
  std::ranges::stable_sort(pods, {}, is_ready);
  for (const Json* pod : pods) {
    const bool spare = is_new(pod) ? updated > wanted : !is_ready(pod) || ready > fewest_ready;
    if (spare || wanted == 0) return world_.Delete(kube::kPod, NameOf(*pod));
  }
}

void Controllers::RunJob(const Json& job) {
  if (!kube::PartAt(job, "/status/conditions").empty()) return;
  std::map<std::string, int> phases;
  for (const Json* pod : PodsOf(job)) {
    if (!kube::IsDeleting(*pod)) ++phases[TextAt(*pod, "/status/phase")];
  }
  const bool succeeded = phases["Succeeded"] > 0;
  if (succeeded || phases["Failed"] > kube::At<int>(job, "/spec/backoffLimit", 6)) {
    const Json end{{"type", succeeded ? "Complete" : "Failed"},
                   {"status", "True"},
                   {"lastTransitionTime", world_.Timestamp()}};
    SetStatus(world_, kube::kJob, job, {{"conditions", Json::array({end})}});
  } else if (phases["Pending"] + phases["Running"] == 0) {
    MakePod(job, fmt::format("{}-{}", NameOf(job), ++made_));
  }
}

}  // namespace kdb::simulation
