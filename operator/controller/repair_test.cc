// A task that waits stops only the tasks that need it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/scaling_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RepairTest : public ScalingFixture {
 protected:
  static constexpr char kFollower[] = "my-shard-1-1.my-shard-1.shop.svc:8088";

  void ExpectALostVolumeToBeReplaced() {
    LoseVolume(kFollower);
    Rounds(1);
    EXPECT_THAT(servers_.calls, Contains(fmt::format("replace 1 2 {}", kFollower)));
  }
  Json SizeOf(const std::string& claim) {
    return Get(kube::kVolumeClaim, claim)["spec"]["resources"]["requests"]["storage"];
  }
};

TEST_F(RepairTest, TheAnswerOfAnotherPodCostsNoVolume) {
  Found(2);
  const Json before = Get(kube::kVolumeClaim, "data-my-shard-1-1");
  servers_.servers[kFollower] = servers_.servers.at("my-shard-2-1.my-shard-2.shop.svc:8088");
  servers_.servers[kFollower].set_role("quarantined");
  Rounds(3);
  EXPECT_EQ(Get(kube::kVolumeClaim, "data-my-shard-1-1"), before);
  EXPECT_THAT(Message("Ready"), ::testing::Not(HasSubstr("quarantined")));
}

TEST_F(RepairTest, AVolumeGrowsWhileARestartWaitsForItsServer) {
  Found(1);
  on_start_ = [](Json& pod) { pod["status"].erase("conditions"); };
  PatchSpec(R"({"config": {"kv": {"log-level": "debug"}}})");
  Rounds(2);
  PatchSpec(R"({"shards": {"storage": {"size": "20Gi"}}})");
  Rounds(4);
  EXPECT_EQ(Condition("Progressing"), "True Restarting");
  EXPECT_EQ(SizeOf("data-my-shard-1-1"), "20Gi");
  EXPECT_EQ(SizeOf("data-my-meta-1"), "1Gi");
}

TEST_F(RepairTest, ANewGroupWithoutANodeBlocksNoRestartGrowthOrReplacement) {
  Found(1);
  unschedulable_ = {"my-shard-2"};
  SetCount(2);
  Rounds(3);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("FaultTolerant"), "True Spread");
  EXPECT_EQ(Condition("Progressing"), "True Unschedulable");
  EXPECT_THAT(Message("Progressing"), HasSubstr("my-shard-2-0"));
  const auto pods = PodUids();
  PatchSpec(
      R"({"config": {"kv": {"log-level": "debug"}}, "shards": {"storage": {"size": "20Gi"}}})");
  Rounds(10);
  for (const char* pod : {"my-shard-1-0", "my-shard-1-1", "my-shard-1-2", "my-shard-2-0"}) {
    EXPECT_NE(PodUids().at(pod), pods.at(pod)) << pod;
  }
  EXPECT_EQ(SizeOf("data-my-shard-1-0"), "20Gi");
  EXPECT_EQ(SizeOf("data-my-shard-2-0"), "10Gi");  // it is not bound
  ExpectALostVolumeToBeReplaced();
}

TEST_F(RepairTest, NorDoesANewGroupThatAQuotaRefuses) {
  Found(1);
  api_.refusals["my-shard-2"] = absl::PermissionDeniedError("exceeded quota: small");
  SetCount(2);
  Rounds(2);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("Progressing"), "True QuotaExceeded");
  ExpectALostVolumeToBeReplaced();
}

TEST_F(RepairTest, NorDoMoves) {
  Found(2);
  SetCount(1);
  Rounds(1);
  meta_.Step();
  PatchSpec(R"({"config": {"meta": {"log-level": "debug"}}})");
  Rounds(6);
  EXPECT_THAT(servers_.calls, ElementsAre("groups 1", "cordon 0 1"));
  ExpectALostVolumeToBeReplaced();
}

TEST_F(RepairTest, NorDoesAMissingSecret) {
  Found(1);
  PatchSpec(R"({"auth": {"secretName": "mine"}})");
  ExpectALostVolumeToBeReplaced();
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
  EXPECT_EQ(Get(kube::kDeployment, "my-proxy")["metadata"]["generation"], 1);
}

TEST_F(RepairTest, NorDoesAMemberThatAnotherGroupWaitsFor) {
  CreateCluster(R"({"meta": {"replicas": 1}})");
  Converge();
  unschedulable_ = {"my-meta"};
  PatchSpec(R"({"meta": {"replicas": 3}})");
  Rounds(2);
  ExpectALostVolumeToBeReplaced();
}

TEST_F(RepairTest, NoServerRestartsWhileItsTemplateIsRefused) {
  Found(1);
  const auto pods = PodUids();
  api_.refusals["my-shard-1"] = absl::InvalidArgumentError("denied by a policy");
  PatchSpec(R"({"config": {"kv": {"log-level": "debug"}}})");
  Rounds(3);
  EXPECT_EQ(Condition("Ready"), "False ObjectRefused");
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(RepairTest, TheCodeOfATroubleDecidesItsReason) {
  Found(1);
  shardpb::StatusReply& server = servers_.servers.at(kFollower);
  const auto reason = [&](shardpb::StatusReply::TroubleCode code, const std::string& text) {
    server.set_trouble_code(code);
    server.set_trouble(text);
    Pass();
    return Condition("Ready");
  };
  EXPECT_EQ(reason(shardpb::StatusReply::DISK_FULL, "no room"), "False DiskFull");
  EXPECT_EQ(reason(shardpb::StatusReply::NOT_READY, "the disk is slow"),
            "False MembersUnavailable");
}

}  // namespace
}  // namespace kdb::controller
