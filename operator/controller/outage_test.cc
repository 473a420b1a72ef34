// What the operator says about a lost majority, and which tokens it accepts.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/rescue/rescue_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class OutageTest : public RescueFixture {
 protected:
  // Group 2 gets its two members back, and elects a leader in a new term.
  void EndOutage(const std::map<std::string, shardpb::StatusReply>& before) {
    servers_.servers = before;
    for (auto& [address, server] : servers_.servers) server.set_term(6);
  }
  void ExpectIgnored(const std::string& why) {
    Rounds(3);
    EXPECT_THAT(StatusText("/rescue/ignored"), HasSubstr(why));
    EXPECT_THAT(Message("Ready"), HasSubstr(why));
    EXPECT_THAT(Sets(), ElementsAre("my-meta", "my-shard-1", "my-shard-2"));
    EXPECT_EQ(JobUid(), "");
  }
  void LoseTwoNodes() {
    LoseNode("node-0");
    LoseNode("node-1");
    servers_.meta = absl::DeadlineExceededError("no answer");
    Pass();
  }
  void EmptyMeta() {
    for (int i = 0; i < 3; ++i) {
      Delete(kube::kVolumeClaim, fmt::format("data-my-meta-{}", i));
      Delete(kube::kPod, fmt::format("my-meta-{}", i));
    }
    RunPods();
    Pass();
  }
};

TEST_F(OutageTest, TheConditionHasTheBestCopyItsTimeAndThePatchButNothingHappens) {
  Begin();
  LoseTwoVolumes(2);
  PassAfter(std::chrono::hours(24));
  EXPECT_EQ(Condition("Stalled"), "True NoMajority");
  EXPECT_THAT(Message("Ready"), AllOf(HasSubstr("member 3 at my-shard-2-2.my-shard-2.shop.svc"),
                                      HasSubstr("after 2027-01-15T07:59:59.000Z may be lost"),
                                      Not(HasSubstr("backup store"))));
  EXPECT_EQ(
      Command(),
      R"(kubectl -n shop patch kdb my --type=merge -p '{"spec":{"rescue":{"acceptDataLoss":")" +
          Token("-g2t5w1799999999") + R"(","groups":[2]}}}')");
  EXPECT_EQ(StatusText("/outage/command"), Command());
  EXPECT_EQ(StatusText("/outage/token"), Token("-g2t5w1799999999"));
  EXPECT_EQ(StatusText("/outage/groups/0/wholeUntil"), "2027-01-15T07:59:59.000Z");
  EXPECT_THAT(Sets(), ElementsAre("my-meta", "my-shard-1", "my-shard-2"));
  EXPECT_THAT(api_.deletions, IsEmpty());
}

TEST_F(OutageTest, ItSaysThatAStoreMayHaveANewerCopy) {
  Begin(WithStore("backup"));
  LoseTwoVolumes(1);
  EXPECT_THAT(Message("Ready"), HasSubstr("backup store may have a newer copy"));
}

TEST_F(OutageTest, ASurvivorThatCannotBeInspectedIsNotReportedAsMissing) {
  Begin();
  servers_.inspecting = absl::DeadlineExceededError("no answer");
  LoseTwoVolumes(2);
  EXPECT_THAT(Message("Ready"), HasSubstr("perhaps the one at my-shard-2-2."));
  LoseVolume(AddressOf("my-shard-2-2"));
  Pass();
  EXPECT_THAT(Message("Ready"), HasSubstr("No member reports a copy"));
}

TEST_F(OutageTest, TheTokenStaysThroughRestartsAndHibernation) {
  Begin();
  LoseTwoVolumes(2);
  for (int i = 0; i < 3; ++i) Delete(kube::kPod, fmt::format("my-shard-2-{}", i));
  Restart();
  Pass();
  EXPECT_EQ(Condition("Stalled"), "True NoMajority");
  EXPECT_EQ(api::WithoutTimes(StatusText("/outage/token")), Token("-g2t5"));
  for (const char* spec : {R"({"hibernate": true})", R"({"hibernate": false})"}) {
    PatchSpec(spec);
    for (int i = 0; i < 4; ++i) {
      Rounds(1);
      EXPECT_EQ(api::WithoutTimes(StatusText("/outage/token")), Token("-g2t5"));
    }
  }
  EXPECT_EQ(StatusText("/outage/token"), Token("-g2t5w1799999999"));
}

TEST_F(OutageTest, WithoutASurvivorTheTokenHasTheTermThatMetaHeardOf) {
  Begin();
  servers_.GroupOf(2).set_leader_term(7);
  LoseVolume(AddressOf("my-shard-2-2"));
  LoseTwoVolumes(2);
  EXPECT_EQ(StatusText("/outage/token"), Token("-g2t7"));
}

TEST_F(OutageTest, ThePodsOfDeletedNodesCountAsAway) {
  Begin(R"({"meta": {"replicas": 1}})");
  for (const char* node : {"node-1", "node-2"}) {
    LoseNode(node);
    ASSERT_TRUE(api_.Delete(kube::kNode, "", node, {}).ok());
  }
  ServerIn("my-shard-1-0").set_role("candidate");
  Pass();
  EXPECT_THAT(Message("Ready"),
              HasSubstr("my-shard-1-2 is unavailable because node node-2 was deleted"));
}

TEST_F(OutageTest, ATokenOfAnEarlierOutageIsIgnored) {
  Begin();
  const auto healthy = servers_.servers;
  LoseTwoVolumes(2);
  Accept();
  EndOutage(healthy);
  ExpectIgnored("group 2 has not lost its majority");
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  EXPECT_THAT(Events(), Contains("Warning RescueIgnored"));
  EXPECT_FALSE(Status().contains("outage"));

  LoseTwoVolumes(2);
  ExpectIgnored("for an earlier outage");
  EXPECT_EQ(Condition("Stalled"), "True NoMajority");
  EXPECT_THAT(Command(), HasSubstr(Token("-g2t6")));
}

TEST_F(OutageTest, AlsoIfNoOperatorRanBetweenTheOutages) {
  Begin();
  LoseTwoVolumes(2);
  Accept();
  ServerIn("my-shard-2-2").set_term(6);
  Restart();
  ExpectIgnored("for an earlier outage");
}

TEST_F(OutageTest, SoAreTokensOfOtherClustersAndGroups) {
  Begin();
  LoseTwoVolumes(2);
  const auto ask = [&](const Json& groups, const std::string& token) {
    PatchSpec(Json{{"rescue", {{"groups", groups}, {"acceptDataLoss", token}}}}.dump());
  };
  ask(Json::array({2}), "other-g2t5");
  ExpectIgnored("does not belong to this cluster");
  ask(Json::array({1, 2}), Token("-g1t5-g2t5"));
  ExpectIgnored("group 1 has not lost its majority");
  ask(Json::array({2}), Token("-g1t5"));
  ExpectIgnored("or for other groups");
}

TEST_F(OutageTest, AGroupThatGetsALeaderBeforeItIsAbandonedEndsTheRescue) {
  Begin();
  const auto healthy = servers_.servers;
  LoseTwoVolumes(2);
  AcceptAndRunJob();
  for (const auto& [address, server] : healthy) servers_.servers[address] = server;
  Converge();
  ExpectIgnored("group 2 has not lost its majority");
  EXPECT_THAT(ObjectsOf(3), IsEmpty());
}

TEST_F(OutageTest, TwoLostNodesLeadThroughTheRecoveryOfMetaToTheRescue) {
  Begin();
  LoseTwoNodes();
  EXPECT_EQ(Condition("Stalled"), "True NoMajority");
  EXPECT_THAT(Message("Ready"), HasSubstr("meta group has no majority, like shard groups 1, 2"));
  EXPECT_THAT(Command(), AllOf(HasSubstr("delete pvc -l app.kubernetes.io/instance=my,"
                                         "app.kubernetes.io/component=meta "),
                               HasSubstr("--force")));
  EmptyMeta();
  EXPECT_EQ(Condition("Stalled"), "True MetaLost");
  EXPECT_THAT(Message("Ready"), HasSubstr("member 3 at my-shard-2-2."));
  EXPECT_THAT(Command(), HasSubstr(" --lost 1,2 --accept-data-loss"));

  servers_.catalog.clear_meta();
  servers_.Born(0, {AddressOf("my-meta-0"), AddressOf("my-meta-1"), AddressOf("my-meta-2")},
                servers_.catalog.mutable_meta());
  servers_.meta = absl::OkStatus();
  Abandon(1, 0);
  Abandon(2, 0);
  Rounds(3);
  EXPECT_EQ(Condition("Stalled"), "True NoMajority");
  EXPECT_THAT(Sets(), ElementsAre("my-meta", "my-shard-1", "my-shard-2"));
  PatchSpec(Json{{"rescue", {{"groups", {2}}, {"acceptDataLoss", Token("-g2t5")}}}}.dump());
  ExpectIgnored("leaves out group 1, which is abandoned");

  AcceptAndRunJob();
  EXPECT_EQ(Condition("Ready"), "False Rescuing");
  EXPECT_THAT(Arguments(kube::kJob, kJob), AllOf(Contains("1,2"), Contains(HasSubstr("--to=3=")),
                                                 Contains(HasSubstr("--to=4="))));
  for (const int gid : {1, 2}) {
    JoinTarget(gid + 2);
    servers_.catalog.mutable_rescue()->mutable_groups(gid - 1)->set_to(gid + 2);
  }
  PlanFill();
  FinishRescue();
  clock_.now += std::chrono::minutes(10);  // for the proxies of the lost nodes
  Converge();
  EXPECT_THAT(SlotsByGroup(), ElementsAre(std::pair(3, 512), std::pair(4, 512)));
  EXPECT_EQ(Status()["rescue"]["keptClaims"].size(), 6U);
}

TEST_F(OutageTest, NewMetaPodsThatFitOnNoNodeAreNotToBeDeletedAgain) {
  Begin();
  LoseTwoNodes();
  unschedulable_ = {"my-meta"};
  EmptyMeta();
  EXPECT_THAT(Message("Ready"),
              AllOf(HasSubstr("my-meta-0 cannot be scheduled"), Not(HasSubstr("pvc"))));
}

TEST_F(OutageTest, MetasLastVolumeStaysIfNoKvServerHasTheCatalog) {
  Begin(R"({"shards": {"replicas": 1}})");
  LoseNode("node-0");
  LoseNode("node-1");
  Pass();
  EXPECT_THAT(Message("Ready"), AllOf(HasSubstr("restore a backup"), Not(HasSubstr("pvc"))));
}

}  // namespace
}  // namespace kdb::controller
