#include "operator/resources/placeholder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/resources/names.h"

namespace kdb::resources {
namespace {

using kube::Json;
using ::testing::HasSubstr;

Json PlaceholderPod(Placeholder placeholder, const char* pod_spec = "{}") {
  Json object =
      Json::parse(R"({"metadata": {"name": "my", "namespace": "shop"}, "spec": {"image": "kdb"}})");
  object["spec"]["podTemplate"]["spec"] = Json::parse(pod_spec);
  placeholder.member = {1, "my-shard-1-0"};
  placeholder.others = {{0, "my-meta-0"}, {1, "my-shard-1-1"}, {2, "my-shard-2-0"}};
  return PlaceholderJob(*api::ParseCluster(object), placeholder).object["spec"]["template"];
}

TEST(PlaceholderJobTest, NoServiceOrMonitorReachesTheServer) {
  const Json pod = PlaceholderPod({});
  EXPECT_TRUE(IsPlaceholder(pod));
  EXPECT_EQ(kube::LabelOf(pod, api::kGroupLabel), "");
  const std::string container = pod["spec"]["containers"][0].dump();
  EXPECT_THAT(container, HasSubstr("--listen=127.0.0.1:8088"));
  EXPECT_THAT(container, ::testing::Not(HasSubstr(R"("admin")")));
}

TEST(PlaceholderJobTest, TheSpreadCountsThePlaceholderInsteadOfTheMember) {
  Json pod = PlaceholderPod({.spread = SpreadFor(api::Placement::kZones, 3)});
  EXPECT_EQ(pod["spec"]["topologySpreadConstraints"][0]["labelSelector"], Json::parse(R"({
      "matchExpressions": [{"key": "statefulset.kubernetes.io/pod-name", "operator": "In",
                            "values": ["my-placeholder-1", "my-shard-1-1"]}]})"));
}

TEST(PlaceholderJobTest, AntiAffinityIgnoresTheMemberAndAvoidsRivals) {
  Json pod = PlaceholderPod({}, R"({"affinity": {"podAntiAffinity": {
      "requiredDuringSchedulingIgnoredDuringExecution": [
        {"labelSelector": {"matchLabels": {"app.kubernetes.io/component": "shard"}}},
        {"labelSelector": {}, "matchLabelKeys": ["kdb.eraft.io/group"]}]}}})");
  const Json terms =
      pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
  ASSERT_EQ(terms.size(), 3);
  EXPECT_THAT(terms[0].dump(), HasSubstr(R"("NotIn","values":["my-shard-1-0"])"));
  EXPECT_THAT(terms[1].dump(), HasSubstr(R"("In","values":["my-placeholder-2"])"));
  EXPECT_THAT(terms[2].dump(), HasSubstr(R"(group","operator":"In","values":["1"])"));
}

TEST(PlaceholderJobTest, AChangeOfStorageRequestsNoRoom) {
  Json pod = PlaceholderPod({.needs_room = false});
  EXPECT_EQ(pod["spec"]["containers"][0]["resources"], Json::parse(R"({
      "requests": {"cpu": "1m", "memory": "1Mi"}, "limits": {"memory": "512Mi"}})"));
}

TEST(PlaceholderJobTest, TheNodeMustAlsoReachAVolumeThatStays) {
  Json pod = PlaceholderPod(
      {.node_terms = Json::parse(R"([{"matchExpressions": ["zone"]}])")},
      R"({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
          "nodeSelectorTerms": [{"matchExpressions": ["pool"]}]}}}})");
  EXPECT_THAT(pod.dump(), HasSubstr(R"([{"matchExpressions":["zone","pool"]}])"));
}

}  // namespace
}  // namespace kdb::resources
