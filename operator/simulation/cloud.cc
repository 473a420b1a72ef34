#include "operator/simulation/cloud.h"

#include <fmt/format.h>

#include <chrono>

#include "operator/simulation/admission.h"
#include "operator/simulation/pods.h"
#include "operator/simulation/scheduler.h"

namespace kdb::simulation {
namespace {

using std::chrono::seconds;

// The times lie on both sides of the replacement delays that DrawSpec has.
seconds DrawOutage(Random& random) { return seconds(OneOf(random, {20, 50, 400, 700})); }

void ReturnNode(World& world, const std::string& node) {
  if (world.destroyed_nodes.contains(node) || world.IsUp(node)) return;
  world.Note(node + " returns");
  world.SetNodeReady(node, true);
}

Disturbance FailZone(const Stage& stage) {
  World& world = stage.world;
  const std::string zone = world.zones[stage.random.Uniform(world.zones.size())];
  SetZoneReady(world, zone, false);
  world.After(DrawOutage(stage.random), [&world, zone] { SetZoneReady(world, zone, true); });
  return {};
}

// The nodes return one by one.
Disturbance CutPower(const Stage& stage) {
  World& world = stage.world;
  world.Note("all nodes fail");
  const seconds outage = DrawOutage(stage.random);
  for (const std::string& node : world.api.NamesOf(kube::kNode)) {
    if (!world.IsUp(node)) continue;
    world.SetNodeReady(node, false);
    world.After(outage + seconds(OneOf(stage.random, {0, 0, 20, 90})),
                [&world, node] { ReturnNode(world, node); });
  }
  return {};
}

// Often a node fails too, so that its members compete for the room that is left.
Disturbance CrowdNodes(const Stage& stage) {
  World& world = stage.world;
  for (const std::string& node : world.api.NamesOf(kube::kNode)) {
    CrowdNode(world, node, OneOf(stage.random, {0, 0, 0, 100}));
  }
  if (stage.random.OneIn(3)) return {};
  const std::string node = AnyOf(stage, kube::kNode);
  world.Note(node + " fails");
  world.SetNodeReady(node, false);
  return {};
}

Disturbance AddFullNode(const Stage& stage) {
  CrowdNode(stage.world, stage.world.AddNode());
  return ChangeFields(stage, {{"/moveMembers", true}});
}

// The drain gives up on the pods that a budget protects.
Disturbance DrainNode(const Stage& stage) {
  World& world = stage.world;
  const std::string node = AnyOf(stage, kube::kNode);
  if (!world.IsUp(node)) return {};
  world.SetCordon(node, true);
  for (const Json* pod : world.All(kube::kPod)) {
    const std::string name = kube::NameOf(*pod);
    if (NodeOfPod(*pod) != node || !stage.controllers.MayEvict(name)) continue;
    world.Note(name + " is evicted");
    world.Delete(kube::kPod, name);
  }
  return {[&world, node] {
    if (world.Find(kube::kNode, node) != nullptr) world.SetCordon(node, false);
  }};
}

// A pod is lost after the rolling restart has stopped.
Disturbance MistypeSetting(const Stage& stage) {
  const std::string pod = fmt::format("my-shard-1-{}", stage.random.Uniform(3));
  stage.world.After(seconds(OneOf(stage.random, {4, 30, 200})), [&world = stage.world, pod] {
    world.Note(pod + " is lost");
    world.Delete(kube::kPod, pod);
  });
  return ChangeFields(stage, {{fmt::format("/config/kv/{}", kBadSetting), "lots"}});
}

Disturbance ChangePlacement(const Stage& stage) {
  std::map<std::string, Json> fields{
      {"/placement", OneOf<std::string>(stage.random, {"Preferred", "Nodes", "Zones"})}};
  if (stage.random.OneIn(2)) fields["/moveMembers"] = true;
  return ChangeFields(stage, fields);
}

Disturbance AddPolicy(const Stage& stage) {
  const std::string policy = kPolicies[stage.random.Uniform(std::size(kPolicies))];
  stage.world.Note("a policy is added: " + policy);
  stage.world.policies.insert(policy);
  return {[&world = stage.world, policy] {
    world.Note("a policy is removed: " + policy);
    world.policies.erase(policy);
  }};
}

Disturbance TightenQuota(const Stage& stage) {
  const kube::Kind kind = OneOf(stage.random, {kube::kPod, kube::kVolumeClaim});
  stage.world.Note(fmt::format("the quota allows no more {}", kind.plural));
  stage.world.quotas[kind] = QuotaUsage(stage.world, kind);
  return {[&world = stage.world, kind] {
    world.Note(fmt::format("the quota of {} is removed", kind.plural));
    world.quotas.erase(kind);
  }};
}

Disturbance ExhaustClass(const Stage& stage) {
  stage.world.Note("the default class has no volumes left");
  stage.world.exhausted_classes.insert(stage.world.default_class);
  return {[&world = stage.world] {
    world.Note("the default class has volumes again");
    world.exhausted_classes.clear();
  }};
}

Disturbance FreezeWatch(const Stage& stage) {
  const kube::Kind kind = kLateKinds[stage.random.Uniform(std::size(kLateKinds))];
  stage.world.Note(fmt::format("the watch of {} stops", kind.plural));
  stage.world.frozen_watches.insert(kind);
  return {[&world = stage.world, kind] { world.frozen_watches.erase(kind); }, true};
}

Disturbance NameLateSecret(const Stage& stage) {
  stage.world.DeliverSecret(seconds(OneOf(stage.random, {8, 60, 300})));
  return ChangeFields(stage, {{"/auth/secretName", kLateSecret}});
}

}  // namespace

void SetZoneReady(World& world, const std::string& zone, bool ready) {
  world.Note(fmt::format("the zone \"{}\" {}", zone, ready ? "returns" : "fails"));
  world.down_zones.erase(zone);
  if (!ready) world.down_zones.insert(zone);
  for (const Json* node : world.All(kube::kNode)) {
    if (kube::LabelOf(*node, kZoneKey) != zone) continue;
    ready ? ReturnNode(world, kube::NameOf(*node)) : world.SetNodeReady(kube::NameOf(*node), false);
  }
}

void CrowdNode(World& world, const std::string& node, int spare_millicores) {
  world.Note(fmt::format("{} has {}m of CPU left", node, spare_millicores));
  world.SetCapacity(node, UsedMillicores(world, node) + spare_millicores);
}

void DrawCloud(World& world, Random& random, Installation& installation) {
  world.chance.emplace(random.Next());
  if (!random.OneIn(4)) world.zones = {"a", "b", "c"};
  if (random.OneIn(8)) world.zones = {"a", "b"};
  installation.default_class = OneOf<std::string>(
      random, {kLocalClass, kLocalClass, kZonalClass, kZonalClass, kNetworkClass, kManualClass});
  if (installation.default_class != kManualClass && random.OneIn(2)) {
    world.autoscaler_delay = seconds(OneOf(random, {40, 150, 250}));
    world.node_millicores = OneOf(random, {400, 600, kRoomyNode});
  }
  if (random.OneIn(4)) world.dns_delay = seconds(OneOf(random, {4, 10, 30}));
  world.watches_lag = random.OneIn(3);
  if (random.OneIn(4)) installation.spec["moveMembers"] = true;
  if ((installation.nodes >= 3 || world.autoscaler_delay) && random.OneIn(2)) {
    installation.spec["placement"] =
        world.zones.size() == 3 && !random.OneIn(3) ? "Zones" : "Nodes";
  }
  world.Note(fmt::format("zones [{}], nodes of {}m, autoscaler {} s, DNS {} s, watches lag: {}",
                         fmt::join(world.zones, " "), world.node_millicores,
                         world.autoscaler_delay.value_or(seconds(0)).count(),
                         world.dns_delay.count(), world.watches_lag));
}

Disturbance DisturbCloud(const Stage& stage) {
  using Function = Disturbance (*)(const Stage&);
  return OneOf<Function>(
      stage.random,
      {FailZone, FailZone, CutPower, CrowdNodes, AddFullNode, DrainNode, MistypeSetting,
       ChangePlacement, AddPolicy, TightenQuota, ExhaustClass, FreezeWatch, NameLateSecret})(stage);
}

}  // namespace kdb::simulation
