#include "operator/controller/reconciler.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/fixture_test.h"
#include "operator/controller/time_text.h"
#include "operator/tasks/tasks.h"

namespace kdb::controller {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class InstallTest : public ReconcilerFixture {};

TEST_F(InstallTest, MakesAClusterThatServes) {
  CreateCluster(R"({"shards": {"count": 2}})");
  Pass();
  EXPECT_EQ(Condition("Ready"), "False WaitingForPods");
  Settle();
  EXPECT_THAT(servers_.calls,
              ElementsAre("bootstrap", "join 1", "join 2", "move 1 0-511", "move 2 512-1023"));
  EXPECT_EQ(Condition("Ready"), "True Healthy") << Message("Ready");
  EXPECT_EQ(Condition("Available"), "True Serving");
  EXPECT_EQ(Condition("Progressing"), "False Done");
  EXPECT_EQ(Condition("FaultTolerant"), "True Spread");
  const Json status = Status();
  EXPECT_EQ(status["clusterID"], servers_.catalog.cluster_id());
  EXPECT_EQ(status["members"], "9/9");
  EXPECT_EQ(status["version"], shard::kFinalized.release);
  EXPECT_EQ(status["proxyReplicas"], 2);
  EXPECT_EQ(status["groups"][2]["slots"], "512-1023");
  EXPECT_EQ(status["groups"][2]["leader"], 1);
  EXPECT_EQ(status["groups"][2]["members"][1]["state"], "follower");
}

TEST_F(InstallTest, AnUnchangedClusterCostsNoWrite) {
  CreateCluster();
  Settle();
  const int writes = api_.writes;
  for (int i = 0; i < 3; ++i) Pass();
  EXPECT_EQ(api_.writes, writes);
  Restart();  // applies everything once more, which changes nothing
  for (int i = 0; i < 3; ++i) Pass();
  EXPECT_EQ(api_.writes, writes);
}

// Stops before the n-th write, as killed there, for every n.
TEST_F(InstallTest, AnOperatorThatEndsAnywhereIsGoneOnFromByTheNext) {
  CreateCluster();
  for (int i = 0; i < 30; ++i) {
    Restart();
    Pass();
    if (i % 3 == 2) RunPods();
  }
  EXPECT_THAT(servers_.calls, ElementsAre("bootstrap", "join 1", "move 1 0-1023"));
  EXPECT_EQ(Condition("Ready"), "True Healthy") << Message("Ready");
}

TEST_F(InstallTest, MendsWhatOthersChange) {
  CreateCluster();
  Settle();
  Patch(kube::kStatefulSet, "my-shard-1", {{"spec", {{"replicas", 1}}}});
  ASSERT_TRUE(api_.Delete(kube::kService, "shop", "my-proxy", {}).ok());
  Pass();
  EXPECT_EQ((*api_.Get(kube::kStatefulSet, "shop", "my-shard-1"))["spec"]["replicas"], 3);
  EXPECT_THAT(api_.NamesOf(kube::kService), Contains("my-proxy"));
}

TEST_F(InstallTest, WhilePausedNothingIsChanged) {
  CreateCluster();
  Settle();
  Patch(kube::kCluster, "my", {{"spec", {{"paused", true}, {"proxy", {{"replicas", 5}}}}}});
  Settle();
  EXPECT_EQ((*api_.Get(kube::kDeployment, "shop", "my-proxy"))["spec"]["replicas"], 2);
  EXPECT_THAT(Message("Ready"), HasSubstr("paused"));
}

class IdentityTest : public ReconcilerFixture {
 protected:
  void EmptyMetaVolumes() {
    for (int i = 0; i < 3; ++i) {
      const std::string address = fmt::format("my-meta-{0}.my-meta.shop.svc:8080", i);
      servers_.servers.erase(address);
      servers_.Start(address, fmt::format("new-{}", i));
    }
  }
};

TEST_F(IdentityTest, NeverFoundsASecondClusterOnEmptiedMetaVolumes) {
  CreateCluster();
  Settle();
  const Json id = Status()["clusterID"];
  EmptyMetaVolumes();
  Settle();
  EXPECT_THAT(servers_.calls, ElementsAre("bootstrap", "join 1", "move 1 0-1023"));
  EXPECT_EQ(Condition("Ready"), "False MetaLost");
  EXPECT_THAT(Message("Ready"),
              HasSubstr("`kubectl -n shop exec my-meta-0 -- kdbctl --timeout=60 recover "
                        "--cluster " +
                        id.get<std::string>() +
                        " --meta my-meta-0.my-meta.shop.svc:8080,my-meta-1.my-meta.shop.svc:8080,"
                        "my-meta-2.my-meta.shop.svc:8080 --kv my-shards.shop.svc:8088 "
                        "--accept-data-loss`"));
  EXPECT_EQ(Status()["clusterID"], id);
}

TEST_F(IdentityTest, GoesOnAfterMetaWasRecovered) {
  CreateCluster();
  Settle();
  EmptyMetaVolumes();
  Settle();
  for (catalog::Member& member : *servers_.catalog.mutable_meta()->mutable_members()) {
    member.set_id(member.id() + 3);
    member.set_uuid(servers_.servers.at(member.address()).uuid());
    servers_.Accept(0, member);
  }
  servers_.ChangeMembers(0, 0, "");  // elects a leader
  servers_.meta = absl::UnavailableError("repeat kdbctl recover");
  Pass();
  EXPECT_THAT(Message("Ready"), HasSubstr("repeat kdbctl recover"));
  servers_.meta = absl::OkStatus();
  Settle();
  EXPECT_EQ(Condition("Ready"), "True Healthy") << Message("Ready");
  EXPECT_THAT(servers_.calls, ElementsAre("bootstrap", "join 1", "move 1 0-1023"));
}

TEST_F(IdentityTest, GoesOnWithAFoundingThatReachedOneServer) {
  CreateCluster();
  Pass();
  RunPods();
  servers_.servers.at("my-meta-0.my-meta.shop.svc:8080").set_cluster_id("begun");
  servers_.founding = absl::UnavailableError("no answer");
  Pass();
  EXPECT_THAT(api_.NamesOf(kube::kConfigMap), Not(Contains("my-identity")));
  servers_.founding = absl::OkStatus();
  Settle();
  EXPECT_EQ(Condition("Ready"), "True Healthy") << Message("Ready");
}

TEST_F(IdentityTest, NorAfterTheClusterWasDeletedAndMadeAnew) {
  CreateCluster();
  Settle();
  ASSERT_TRUE(api_.Delete(kube::kCluster, "shop", "my", {}).ok());
  Pass();
  ASSERT_THAT(api_.NamesOf(kube::kCluster), IsEmpty());
  ASSERT_TRUE(api_.Delete(kube::kConfigMap, "shop", "my-identity", {}).ok());
  EmptyMetaVolumes();
  CreateCluster();
  Settle();
  EXPECT_EQ(Condition("Ready"), "False ForeignVolumes");
  EXPECT_THAT(Message("Ready"), HasSubstr("my-shard-1-0"));
  EXPECT_THAT(servers_.calls, ElementsAre("bootstrap", "join 1", "move 1 0-1023"));
}

TEST_F(IdentityTest, NorBesideTheVolumesOfAGroupWithAHigherId) {
  const Json labels{{"app.kubernetes.io/instance", "my"},
                    {"app.kubernetes.io/managed-by", "kdb-operator"},
                    {api::kGroupLabel, "4"}};
  ASSERT_TRUE(
      api_.Create(kube::kVolumeClaim,
                  {{"metadata",
                    {{"name", "data-my-shard-4-0"}, {"namespace", "shop"}, {"labels", labels}}},
                   {"status", {{"phase", "Bound"}}}})
          .ok());
  CreateCluster();
  Settle();
  EXPECT_EQ(Condition("Ready"), "False ForeignVolumes");
  EXPECT_THAT(Message("Ready"), HasSubstr("data-my-shard-4-0"));
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(IdentityTest, ANewClusterOfTheSameNameHasTheDataThatWasKept) {
  CreateCluster();
  Settle();
  const std::string id = Status()["clusterID"];
  ASSERT_TRUE(api_.Delete(kube::kCluster, "shop", "my", {}).ok());
  Pass();
  EXPECT_THAT(api_.NamesOf(kube::kSecret), Contains("my-auth"));
  CreateCluster();
  Settle();
  EXPECT_EQ(Status()["clusterID"], id);
  EXPECT_EQ(Condition("Ready"), "True Healthy") << Message("Ready");
}

TEST_F(IdentityTest, DeletesAllDataWhenThatIsAskedFor) {
  CreateCluster(R"({"deletionPolicy": "Delete"})");
  Settle();
  ASSERT_TRUE(api_.Delete(kube::kCluster, "shop", "my", {}).ok());
  Pass();  // the StatefulSets go first
  EXPECT_THAT(api_.NamesOf(kube::kStatefulSet), IsEmpty());
  EXPECT_THAT(api_.NamesOf(kube::kSecret), Contains("my-auth"));
  Pass();
  EXPECT_THAT(api_.NamesOf(kube::kSecret), IsEmpty());
  EXPECT_THAT(api_.NamesOf(kube::kVolumeClaim), IsEmpty());
  Pass();
  EXPECT_THAT(api_.NamesOf(kube::kCluster), IsEmpty());
}

class MembersTest : public ReconcilerFixture {};

TEST_F(MembersTest, AServerThatLostItsVolumeTakesItsOwnPlace) {
  CreateCluster();
  Settle();
  servers_.calls.clear();
  const std::string address = "my-shard-1-1.my-shard-1.shop.svc:8088";
  LoseVolume(address);
  Pass();
  EXPECT_THAT(servers_.calls, ElementsAre("replace 1 2 " + address));
  EXPECT_EQ(Condition("Ready"), "False MembersUnavailable");
}

TEST_F(MembersTest, MoreReplicasBecomeMembers) {
  CreateCluster(R"({"shards": {"replicas": 1}})");
  Settle();
  servers_.calls.clear();
  Patch(kube::kCluster, "my", {{"spec", {{"shards", {{"replicas", 3}}}}}});
  Pass();
  RunPods();
  Pass();
  EXPECT_THAT(servers_.calls, ElementsAre("add 1 my-shard-1-1.my-shard-1.shop.svc:8088"));
}

TEST_F(MembersTest, AClusterThatIsMadeAnewWithFewerReplicasShrinks) {
  CreateCluster(R"({"shards": {"replicas": 5}})");
  Settle();
  Delete(kube::kCluster, "my");
  Delete(kube::kStatefulSet, "my-shard-1");
  Pass();
  RunPods();
  servers_.calls.clear();
  CreateCluster();
  Settle();
  EXPECT_THAT(servers_.calls, ElementsAre("remove 1 5", "remove 1 4"));
  EXPECT_EQ(Condition("Ready"), "True Healthy") << Message("Ready");
}

TEST_F(MembersTest, ServersRestartOneByOneAndHandOverFirst) {
  CreateCluster();
  Settle();
  Patch(kube::kStatefulSet, "my-shard-1", Json::parse(R"({"spec": {"template": {"metadata": {
      "annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}}}})"));
  RunPods();
  servers_.calls.clear();
  Pass();
  EXPECT_THAT(api_.NamesOf(kube::kPod), Not(Contains("my-shard-1-1")));
  Pass();  // waits for it
  EXPECT_THAT(api_.NamesOf(kube::kPod), Contains("my-shard-1-2"));
  EXPECT_EQ(Condition("Progressing"), "True Restarting");
  RunPods();
  Pass();
  EXPECT_THAT(api_.NamesOf(kube::kPod), Not(Contains("my-shard-1-2")));
  RunPods();
  EXPECT_THAT(servers_.calls, IsEmpty());
  Pass();
  EXPECT_THAT(servers_.calls, ElementsAre("cordon 1 1"));
  EXPECT_THAT(api_.NamesOf(kube::kPod), Contains("my-shard-1-0"));
}

class BadInputTest : public ReconcilerFixture {};

TEST_F(BadInputTest, SaysWhichImageCannotBePulled) {
  CreateCluster();
  Pass();
  RunPods();
  Patch(kube::kPod, "my-meta-0", Json::parse(R"({"status": {"phase": "Pending", "conditions": null,
      "containerStatuses": [{"image": "no/such:1", "state": {"waiting": {
          "reason": "ImagePullBackOff", "message": "Back-off pulling"}}}]}})"));
  Pass();
  EXPECT_EQ(Condition("Ready"), "False ImagePullFailed");
  EXPECT_THAT(Message("Ready"), AllOf(HasSubstr("no/such:1"), HasSubstr("spec.image")));
  const int writes = api_.writes;
  Pass();
  EXPECT_EQ(api_.writes, writes);
}

TEST_F(BadInputTest, APodWithoutANodeIsNoWarningInANewCluster) {
  CreateCluster();
  Patch(kube::kCluster, "my",
        {{"metadata", {{"creationTimestamp", Timestamp(clock_.WallMillis())}}}});
  unschedulable_ = {"my-meta"};
  Settle();
  std::vector<std::string> types;
  for (const std::string& name : api_.NamesOf(kube::kEvent)) {
    const Json event = Get(kube::kEvent, name);
    if (event["reason"] == "Unschedulable") types.push_back(kube::TextAt(event, "/type"));
  }
  EXPECT_THAT(types, ElementsAre("Normal"));
}

// However many there are, and though no server ever answered.
TEST_F(BadInputTest, ACorrectedTemplateReplacesPodsThatCannotRun) {
  CreateCluster();
  unschedulable_ = {"my-meta", "my-shard-1"};
  Settle();
  EXPECT_EQ(Condition("Ready"), "False Unschedulable");
  PatchSpec(R"({"podTemplate": {"spec": {"priorityClassName": "high"}}})");
  unschedulable_.clear();
  Pass();
  EXPECT_THAT(api_.NamesOf(kube::kPod), ElementsAre("my-proxy-0", "my-proxy-1"));
  Settle();
  EXPECT_EQ(Condition("Ready"), "True Healthy") << Message("Ready");
}

TEST_F(BadInputTest, SaysThatAUsersSecretIsMissing) {
  CreateCluster(R"({"auth": {"secretName": "mine"}})");
  Pass();
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
  EXPECT_THAT(Message("Ready"), HasSubstr("kubectl -n shop create secret generic mine"));
  ASSERT_TRUE(api_.Create(kube::kSecret, {{"metadata", {{"name", "mine"}, {"namespace", "shop"}}},
                                          {"data", {{"password", "eA=="}}}})
                  .ok());
  Settle();
  EXPECT_EQ(Condition("Ready"), "True Healthy");
}

TEST_F(BadInputTest, APassOnAnOldStatusRepeatsNoEvent) {
  CreateCluster();
  api_.refusals["my-meta"] = absl::PermissionDeniedError("exceeded quota: small");
  Pass();
  reconciler_->Run({"shop", "my"});
  EXPECT_EQ(api_.NamesOf(kube::kEvent).size(), 1U);
}

TEST_F(BadInputTest, SaysThatAQuotaIsUsedUp) {
  CreateCluster();
  api_.refusals["my-meta"] = absl::PermissionDeniedError("exceeded quota: small");
  Pass();
  EXPECT_EQ(Condition("Ready"), "False QuotaExceeded");
  EXPECT_THAT(Message("Ready"), HasSubstr("my-meta"));
  EXPECT_THAT(api_.NamesOf(kube::kEvent), Not(IsEmpty()));
}

TEST_F(BadInputTest, MembersOnOneNodeAreNoFaultTolerance) {
  CreateCluster();
  Settle();
  Patch(kube::kPod, "my-shard-1-1", {{"spec", {{"nodeName", "node-0"}}}});
  Pass();
  EXPECT_EQ(Condition("FaultTolerant"), "False TooFewNodes");
  EXPECT_THAT(Message("FaultTolerant"),
              HasSubstr("2 of 3 members of shard group 1 run on node node-0"));
}

TEST_F(BadInputTest, WhatCannotBeAskedIsUnknown) {
  CreateCluster();
  Settle();
  servers_.meta = absl::UnavailableError("no quorum");
  Pass();
  EXPECT_EQ(Condition("Available"), "Unknown MetaUnavailable");
  EXPECT_EQ(Condition("Ready"), "False MetaUnavailable");
}

}  // namespace
}  // namespace kdb::controller
