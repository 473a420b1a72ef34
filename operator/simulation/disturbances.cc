#include "operator/simulation/disturbances.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/resources/names.h"

namespace kdb::simulation {
namespace {

Json PatchAt(const std::string& pointer, Json value) {
  Json patch;
  patch[Json::json_pointer(pointer)] = std::move(value);
  return patch;
}

Disturbance ChangeNumbers(const Stage& stage) {
  Random& random = stage.random;
  switch (random.Uniform(5)) {
    case 0:
      return ChangeFields(stage, {{"/shards/replicas", OneOf(random, {3, 5})}});
    case 1:
      return ChangeFields(stage, {{"/meta/replicas", OneOf(random, {3, 5})}});
    case 2:
      return ChangeFields(stage, {{"/proxy/replicas", OneOf(random, {0, 1, 3})}});
    default:
      return ChangeFields(stage, {{"/shards/count", OneOf(random, {1, 2, 3})}});
  }
}

Disturbance ChangeVolumes(const Stage& stage) {
  Random& random = stage.random;
  const std::string storage = random.OneIn(4) ? "/meta/storage" : "/shards/storage";
  std::map<std::string, Json> fields;
  if (random.OneIn(2)) fields["/moveMembers"] = true;
  if (random.OneIn(3)) fields["/shards/count"] = OneOf(random, {2, 3});
  if (fields.contains("/moveMembers") && random.OneIn(2)) {
    fields[storage + "/className"] =
        OneOf<std::string>(random, {kLocalClass, kNetworkClass, "typo"});
  } else {
    fields[storage + "/size"] = OneOf<std::string>(random, {"500Mi", "5Gi", "20Gi", "30Gi"});
  }
  return ChangeFields(stage, fields);
}

Disturbance ChangeTemplate(const Stage& stage) {
  Random& random = stage.random;
  if (random.OneIn(4)) return ChangeFields(stage, {{"/image", kMissingImage}});
  if (random.OneIn(2)) {
    const std::string program = OneOf<std::string>(random, {"kv", "meta", "proxy"});
    return ChangeFields(stage, {{"/config/" + program + "/log-level", "debug"}});
  }
  const Json volume{{"name", "x"}, {"secret", {{"secretName", kMissingSecret}}}};
  const std::string part = OneOf<std::string>(random, {"shards", "meta", "proxy", "backup"});
  return ChangeFields(stage, {{"/" + part + "/podTemplate/spec/volumes", Json::array({volume})}});
}

Disturbance Hibernate(const Stage& stage) { return ChangeFields(stage, {{"/hibernate", true}}); }

Disturbance Pause(const Stage& stage) {
  stage.world.PatchSpec({{"paused", true}}).IgnoreError();  // no rule is about this field
  return {[&world = stage.world] { world.PatchSpec({{"paused", false}}).IgnoreError(); }, true};
}

Disturbance DeleteObject(const Stage& stage) {
  const kube::Kind kind = OneOf(
      stage.random, {kube::kPod, kube::kPod, kube::kPod, kube::kStatefulSet, kube::kDeployment,
                     kube::kService, kube::kConfigMap, kube::kSecret, kube::kJob, kube::kCronJob});
  const std::string name = AnyOf(stage, kind);
  stage.world.Note(fmt::format("{} {} is deleted", kind.name, name));
  stage.world.Delete(kind, name);
  if (name == kLateSecret) stage.world.DeliverSecret(std::chrono::minutes(1));
  return {};
}

// It takes one, two or all claims of a group.
Disturbance DeleteClaims(const Stage& stage) {
  const std::string set = AnyOf(stage, kube::kStatefulSet);
  const bool with_pods = !stage.random.OneIn(3);
  const uint64_t first = stage.random.Uniform(3);
  for (uint64_t i = OneOf(stage.random, {1, 1, 2, 2, 5}); i > 0; --i) {
    const std::string pod = fmt::format("{}-{}", set, i > 3 ? i - 1 : (first + i) % 3);
    stage.world.Note(fmt::format("the claim{} of {} is deleted", with_pods ? " and pod" : "", pod));
    stage.world.Delete(kube::kVolumeClaim, resources::ClaimName(pod));
    if (with_pods) stage.world.Delete(kube::kPod, pod);
  }
  return {};
}

Disturbance RemoveLabels(const Stage& stage) {
  stage.world.Note("the claims lose a label");
  for (const std::string& claim : stage.world.api.NamesOf(kube::kVolumeClaim)) {
    stage.world.Patch(kube::kVolumeClaim, claim,
                      {{"metadata", {{"labels", {{resources::kManagerLabel, nullptr}}}}}});
  }
  return {};
}

Disturbance KillNode(const Stage& stage) {
  World& world = stage.world;
  const std::string node = AnyOf(stage, kube::kNode);
  if (!world.IsUp(node)) return {};
  const bool destroyed = stage.random.OneIn(3);
  world.Note(node + (destroyed ? " is destroyed" : " fails"));
  world.SetNodeReady(node, false);
  if (destroyed) world.destroyed_nodes.insert(node);
  if (destroyed) return {};
  return {[&world, node] {
    world.Note(node + " returns");
    world.SetNodeReady(node, true);
  }};
}

Disturbance AddNode(const Stage& stage) {
  stage.world.Note("a node is added");
  stage.world.AddNode();
  return {};
}

Disturbance HangPod(const Stage& stage) {
  const Json* pod = stage.world.Find(kube::kPod, AnyOf(stage, kube::kPod));
  if (pod == nullptr) return {};
  stage.world.Note(kube::NameOf(*pod) + " hangs");
  stage.world.hanging_pods.insert(kube::UidOf(*pod));
  return {[&world = stage.world, uid = kube::UidOf(*pod)] {
    world.Note("the pod that hung goes on");
    world.hanging_pods.erase(uid);
  }};
}

Disturbance FillQuota(const Stage& stage) {
  stage.world.Note("the quota is full");
  stage.world.quota_is_full = true;
  return {[&world = stage.world] {
    world.Note("the quota is raised");
    world.quota_is_full = false;
  }};
}

Disturbance LoseStatus(const Stage& stage) {
  stage.world.Note("the status is lost");
  stage.world.Patch(kube::kCluster, kName, PatchAt("/status", nullptr));
  return {};
}

Disturbance Reinstall(const Stage& stage) {
  World& world = stage.world;
  const Json spec = world.Cluster()["spec"];
  const bool without_meta = stage.random.OneIn(3);
  world.Note(without_meta ? "reinstalled without meta's claims" : "reinstalled");
  world.Delete(kube::kCluster, kName);
  for (const std::string& claim : world.api.NamesOf(kube::kVolumeClaim)) {
    if (without_meta && claim.starts_with("data-my-meta-")) world.Delete(kube::kVolumeClaim, claim);
  }
  stage.controllers.Step();
  world.Create(kube::kCluster, {{"metadata", {{"name", kName}}}, {"spec", spec}});
  return {};
}

Disturbance KillOperator(const Stage& stage) {
  stage.kill_operator(static_cast<int>(stage.random.Uniform(4)));
  return {};
}

Disturbance RequestBackup(const Stage& stage) {
  stage.world.Note("a backup is due");
  stage.controllers.Fire("my-backup");
  return {};
}

}  // namespace

std::string AnyOf(const Stage& stage, const kube::Kind& kind) {
  const std::vector<std::string> names = stage.world.api.NamesOf(kind);
  return names.empty() ? "" : names[stage.random.Uniform(names.size())];
}

Disturbance ChangeFields(const Stage& stage, const std::map<std::string, Json>& fields) {
  Json patch, rollback;
  for (const auto& [pointer, value] : fields) {
    patch[Json::json_pointer(pointer)] = value;
    rollback[Json::json_pointer(pointer)] =
        kube::PartAt(stage.world.Cluster(), ("/spec" + pointer).c_str());
  }
  if (!stage.world.PatchSpec(patch).ok()) return {};
  // The API server may refuse it, and the cluster must then reach the spec that it has.
  return {[&world = stage.world, rollback] { world.PatchSpec(rollback).IgnoreError(); }};
}

Json DrawSpec(Random& random) {
  Json spec{{"image", kGoodImage}, {"tls", Json::parse(kWithoutTls)}};
  spec["meta"]["storage"]["size"] = "1Gi";
  spec["shards"]["storage"]["size"] = "10Gi";
  spec["shards"]["count"] = OneOf(random, {1, 1, 2});
  spec["replacementDelay"] = OneOf<std::string>(random, {"30s", "30s", "10m", "Never"});
  if (random.OneIn(4)) spec["moveMembers"] = true;
  if (random.OneIn(2)) spec["backup"] = {{"store", {{"url", "s3://b/p"}}}, {"archive", false}};
  return spec;
}

Disturbance Disturb(const Stage& stage) {
  using Function = Disturbance (*)(const Stage&);
  return OneOf<Function>(
      stage.random,
      {ChangeNumbers,  ChangeNumbers, ChangeVolumes, ChangeVolumes, ChangeTemplate, ChangeTemplate,
       ChangeTemplate, Hibernate,     Pause,         DeleteObject,  DeleteObject,   DeleteClaims,
       DeleteClaims,   DeleteClaims,  RemoveLabels,  KillNode,      KillNode,       KillNode,
       AddNode,        HangPod,       FillQuota,     LoseStatus,    Reinstall,      KillOperator,
       KillOperator,   RequestBackup})(stage);
}

}  // namespace kdb::simulation
