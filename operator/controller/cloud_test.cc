// Mixed processors, annotated volumes and full nodes, as managed Kubernetes has them.
#include <gmock/gmock.h>

#include <string>

#include "operator/controller/bad_days_fixture_test.h"

namespace kdb::controller {
namespace {

class CloudTest : public BadDaysFixture {
 protected:
  // Only node-4 has arm64, and gets the pods that ask for it.
  CloudTest() {
    for (const std::string& node : api_.NamesOf(kube::kNode)) {
      Json patch;
      patch["metadata"]["labels"][api::kArchitectureLabel] = node == "node-4" ? "arm64" : "amd64";
      EXPECT_TRUE(api_.Patch(kube::kNode, "", node, patch).ok());
    }
    on_start_ = [](Json& pod) {
      if (SelectedBy(pod) == "arm64") pod["spec"]["nodeName"] = "node-4";
    };
  }
  static std::string SelectedBy(Json pod) {
    return kube::TextAt(pod["spec"]["nodeSelector"][api::kArchitectureLabel], "");
  }
};

TEST_F(CloudTest, TheArchitectureIsRecordedWithoutARestartAndOutlastsHibernation) {
  CreateCluster();
  Rounds(1);
  const auto pods = PodUids();
  Converge();
  Rounds(3);
  EXPECT_EQ(PodUids(), pods);
  PatchSpec(R"({"hibernate": true})");
  Converge();
  Restart();
  PatchSpec(R"({"hibernate": false})");
  Converge();
  EXPECT_EQ(SelectedBy(Get(kube::kPod, "my-shard-1-0")), "amd64");
  EXPECT_EQ(SelectedBy(Get(kube::kPod, "my-meta-0")), "");
}

TEST_F(CloudTest, AnotherArchitectureMigratesTheSlotsToNewGroups) {
  Found(1);
  const auto pods = PodUids();
  PatchSpec(R"({"shards": {"podTemplate": {"spec":
      {"nodeSelector": {"kubernetes.io/arch": "arm64"}}}}})");
  Rounds(5);
  EXPECT_THAT(PodUids(), ::testing::IsSupersetOf(pods));
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{2, 1024}}));
  EXPECT_EQ(Status()["architectures"], (Json{{"2", "arm64"}}));
}

TEST_F(CloudTest, AGroupThatHasNotJoinedFollowsTheSpec) {
  unschedulable_.insert("my-meta");
  CreateCluster();
  Rounds(3);
  EXPECT_EQ(Status()["architectures"]["1"], "amd64");
  PatchSpec(R"({"podTemplate": {"spec": {"nodeSelector": {"kubernetes.io/arch": "arm64"}}}})");
  Rounds(2);
  EXPECT_EQ(SelectedBy(Get(kube::kStatefulSet, "my-shard-1")["spec"]["template"]), "arm64");
}

TEST_F(CloudTest, APodThatMatchesNoNodeNamesItsArchitecture) {
  Start();
  Patch(kube::kPod, "my-shard-1-2", Json::parse(R"({"status": {"conditions": [
      {"type": "PodScheduled", "reason": "Unschedulable", "message": "node affinity/selector"}]}})"));
  Pass();
  EXPECT_THAT(Message("Ready"), ::testing::HasSubstr("The group runs only on amd64"));
}

TEST_F(CloudTest, AnnotationsOfVolumesFollowTheSpecWithoutARestart) {
  Start(R"({"shards": {"storage": {"annotations": {"a": "1", "b": "1"}}}})");
  const auto pods = PodUids();
  const auto values = [](const Json& claim) {
    return kube::AnnotationOf(claim, "a") + "," + kube::AnnotationOf(claim, "b");
  };
  EXPECT_EQ(values(Get(kube::kVolumeClaim, "data-my-meta-0")), ",");
  PatchSpec(R"({"shards": {"storage": {"annotations": {"a": null, "b": "2"}}}})");
  Rounds(5);
  EXPECT_EQ(values(Get(kube::kVolumeClaim, "data-my-shard-1-0")), ",2");
  EXPECT_EQ(values(Get(kube::kStatefulSet, "my-shard-1")["spec"]["volumeClaimTemplates"][0]), ",2");
  // The operator has never applied this annotation, like one from an old template.
  Patch(kube::kVolumeClaim, "data-my-meta-0", Json::parse(R"({"metadata": {"annotations":
      {"a": "1", "b": "foreign", "kdb.eraft.io/annotations": "{\"a\":\"1\"}"}}})"));
  Rounds(1);
  EXPECT_EQ(values(Get(kube::kVolumeClaim, "data-my-meta-0")), ",foreign");
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(CloudTest, AnExtraProxyWithoutRoomNamesTheField) {
  Start();
  Json extra = Get(kube::kDeployment, "my-proxy")["spec"]["template"];
  extra.merge_patch(Json::parse(R"({"metadata": {"name": "my-proxy-2", "namespace": "shop"},
      "status": {"conditions": [{"type": "PodScheduled", "reason": "Unschedulable"}]}})"));
  ASSERT_TRUE(api_.Create(kube::kPod, extra).ok());
  PatchSpec(R"({"config": {"proxy": {"log-level": "debug"}}})");
  Pass();
  EXPECT_THAT(Message("Ready"), ::testing::HasSubstr("set spec.proxy.maxUnavailable to 1"));
}

}  // namespace
}  // namespace kdb::controller
