#include "operator/simulation/scheduler.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/simulation/pods.h"
#include "operator/simulation/storage.h"

namespace kdb::simulation {
namespace {

using ::testing::HasSubstr;

class SchedulerTest : public ::testing::Test {
 protected:
  void AddNodes(std::initializer_list<const char*> zones) {
    for (const char* zone : zones) world_.AddNode(zone);
  }
  // Returns the node of the new pod, or the scheduler's message. The pods are "0", "1", ...
  std::string Place(const Json& spec, const char* app = "db") {
    const std::string name = std::to_string(pods_++);
    world_.Create(kube::kPod,
                  {{"metadata", {{"name", name}, {"labels", {{"app", app}}}}}, {"spec", spec}});
    SchedulePods(world_);
    const Json pod = *world_.Find(kube::kPod, name);
    if (NodeOfPod(pod).empty()) world_.Delete(kube::kPod, name);
    return NodeOfPod(pod) + WhyUnschedulable(pod);
  }
  static Json ZoneTerm() {
    return {{"topologyKey", kZoneKey}, {"labelSelector", {{"matchLabels", {{"app", "db"}}}}}};
  }
  static Json Spread(int skew, int domains) {
    Json rule = ZoneTerm();
    rule.update(
        {{"maxSkew", skew}, {"minDomains", domains}, {"whenUnsatisfiable", "DoNotSchedule"}});
    return {{"topologySpreadConstraints", Json::array({rule})}};
  }
  static Json Required(const char* affinity) {
    Json spec;
    spec["affinity"][affinity]["requiredDuringSchedulingIgnoredDuringExecution"][0] = ZoneTerm();
    return spec;
  }

  World world_;
  int pods_ = 0;
};

TEST_F(SchedulerTest, TooFewDomainsMakeTheSkewACap) {
  AddNodes({"a", "b"});
  EXPECT_EQ(Place(Spread(1, 3)), "node-0");
  EXPECT_EQ(Place(Spread(1, 3)), "node-1");
  EXPECT_THAT(Place(Spread(1, 3)), HasSubstr("2 node(s) didn't match pod topology spread"));
  EXPECT_EQ(Place(Spread(1, 2)), "node-0");
}

TEST_F(SchedulerTest, ALostZoneStaysADomain) {
  AddNodes({"a", "b"});
  world_.SetNodeReady("node-1", false);
  EXPECT_EQ(Place(Spread(1, 1)), "node-0");
  EXPECT_THAT(Place(Spread(1, 1)), HasSubstr("topology spread"));
}

TEST_F(SchedulerTest, ASpreadNeedsTheLabelAndCountsOnlySelectedPods) {
  AddNodes({""});
  EXPECT_THAT(Place(Spread(1, 3)), HasSubstr("missing required label"));
  AddNodes({"a"});
  EXPECT_EQ(Place(Spread(1, 3)), "node-1");
  EXPECT_EQ(Place(Spread(1, 3), "other"), "node-1");
}

TEST_F(SchedulerTest, ADeletedPodCountsForAntiAffinityButNotForASpread) {
  AddNodes({"a"});
  Place(Json::object());
  world_.Delete(kube::kPod, "0");
  EXPECT_THAT(Place(Required("podAntiAffinity")), HasSubstr("anti-affinity"));
  EXPECT_EQ(Place(Spread(1, 3)), "node-0");
}

TEST_F(SchedulerTest, AntiAffinityAlsoBindsThePodsThatItSelects) {
  AddNodes({"a"});
  Place(Required("podAntiAffinity"));
  EXPECT_THAT(Place(Json::object()), HasSubstr("existing pods anti-affinity"));
  EXPECT_EQ(Place(Json::object(), "other"), "node-0");
}

TEST_F(SchedulerTest, OnlyTheFirstPodMayMeetItsOwnAffinity) {
  AddNodes({"a", "b"});
  EXPECT_THAT(Place(Required("podAffinity"), "other"), HasSubstr("pod affinity"));
  EXPECT_EQ(Place(Required("podAffinity")), "node-0");
  world_.SetCordon("node-0", true);
  EXPECT_THAT(Place(Required("podAffinity")), HasSubstr("pod affinity"));
}

TEST_F(SchedulerTest, ALimitWithoutARequestNeedsRoom) {
  world_.node_millicores = 1500;
  AddNodes({"a"});
  const Json spec = Json::parse(R"({"containers": [{"resources": {"limits": {"cpu": "1"}}}]})");
  EXPECT_EQ(Place(spec), "node-0");
  EXPECT_THAT(Place(spec), HasSubstr("Insufficient cpu"));
}

TEST_F(SchedulerTest, AZonalVolumeStaysInTheZoneOfItsFirstPod) {
  AddNodes({"a"});
  CreateStorageClasses(world_);
  world_.Create(kube::kVolumeClaim, Json::parse(R"({"metadata": {"name": "0-data"},
      "spec": {"storageClassName": "zonal", "resources": {"requests": {"storage": "1Gi"}}}})"));
  EXPECT_EQ(Place(Json::parse(R"({"volumes": [{"name": "data", "ephemeral": {}}]})")), "node-0");
  const Json& claim = *world_.Find(kube::kVolumeClaim, "0-data");
  EXPECT_EQ(VolumeConflict(world_, claim, world_.NextNode("a")), nullptr);
  EXPECT_NE(VolumeConflict(world_, claim, world_.NextNode("b")), nullptr);
}

}  // namespace
}  // namespace kdb::simulation
