#include "operator/tasks/scheduling.h"

#include <gtest/gtest.h>

#include <string>

namespace kdb::tasks {
namespace {

bool Fits(const char* node_spec, const std::string& pod_spec) {
  kube::Json node = kube::Json::parse(R"({"metadata": {"labels": {"disk": "ssd", "cores": "8"}},
      "status": {"conditions": [{"type": "Ready", "status": "True"}]}})");
  node["spec"] = kube::Json::parse(node_spec);
  return CouldRun(node, kube::Json::parse(pod_spec));
}

bool MeetsRule(const std::string& requirement) {
  return Fits("{}", R"({"affinity": {"nodeAffinity": {
      "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
      {"matchExpressions": [)" +
                        requirement + "]}]}}}}");
}

TEST(Scheduling, CordonsAndTaintsKeepAPodAway) {
  constexpr char kTainted[] = R"({"taints": [{"key": "a", "value": "b", "effect": "NoSchedule"}]})";
  EXPECT_TRUE(Fits("{}", "{}"));
  EXPECT_FALSE(Fits(R"({"unschedulable": true})", "{}"));
  EXPECT_FALSE(Fits(kTainted, "{}"));
  EXPECT_FALSE(Fits(kTainted, R"({"tolerations": [{"key": "a", "value": "c"}]})"));
  EXPECT_FALSE(
      Fits(kTainted, R"({"tolerations": [{"operator": "Exists", "effect": "NoExecute"}]})"));
  EXPECT_TRUE(Fits(kTainted, R"({"tolerations": [{"key": "a", "value": "b"}]})"));
  EXPECT_TRUE(Fits(kTainted, R"({"tolerations": [{"operator": "Exists"}]})"));
  EXPECT_TRUE(Fits(R"({"taints": [{"key": "a", "effect": "PreferNoSchedule"}]})", "{}"));
}

TEST(Scheduling, SelectorsAndAffinityChooseByLabels) {
  EXPECT_TRUE(Fits("{}", R"({"nodeSelector": {"disk": "ssd"}})"));
  EXPECT_FALSE(Fits("{}", R"({"nodeSelector": {"gpu": ""}})"));
  EXPECT_TRUE(MeetsRule(R"({"key": "disk", "operator": "In", "values": ["ssd"]})"));
  EXPECT_FALSE(MeetsRule(R"({"key": "disk", "operator": "NotIn", "values": ["ssd"]})"));
  EXPECT_TRUE(MeetsRule(R"({"key": "gpu", "operator": "DoesNotExist"})"));
  EXPECT_FALSE(MeetsRule(R"({"key": "gpu", "operator": "Exists"})"));
  EXPECT_TRUE(MeetsRule(R"({"key": "cores", "operator": "Gt", "values": ["4"]})"));
  EXPECT_FALSE(MeetsRule(R"({"key": "cores", "operator": "Lt", "values": ["4"]})"));
}

}  // namespace
}  // namespace kdb::tasks
