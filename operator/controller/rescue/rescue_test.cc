// spec.rescue, from an accepted token to a cluster that is Ready again.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/rescue/rescue_fixture_test.h"

namespace kdb::controller {
namespace {

using std::chrono::seconds;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class RescueTest : public RescueFixture {
 protected:
  void BeginRescue(const std::string& spec = kTwoGroups) {
    Begin(spec);
    LoseTwoVolumes(2);
    AcceptAndRunJob();
    JoinTarget(3);
    Abandon(2, 3);
    Pass();
  }
  void ReportProxy(const std::string& pod, uint64_t catalog_version) {
    rescuepb::ProxyState& proxy = servers_.proxy_reports.emplace_back();
    proxy.set_proxy(pod + "/3fa9");
    proxy.set_catalog_version(catalog_version);
  }
};

TEST_F(RescueTest, AddsAGroupRunsTheJobAndShowsItsProgress) {
  Begin();
  LoseTwoVolumes(2);
  Accept();
  Pass();
  EXPECT_THAT(Sets(), ElementsAre("my-meta", "my-shard-1", "my-shard-2", "my-shard-3"));
  EXPECT_EQ(JobUid(), "");
  Rounds(2);
  EXPECT_THAT(Arguments(kube::kJob, kJob),
              ElementsAre("rescue", "--report=/dev/termination-log", "2",
                          "--meta=my-meta.shop.svc:8080", "--accept-data-loss",
                          fmt::format("--to=3={},{},{}", AddressOf("my-shard-3-0"),
                                      AddressOf("my-shard-3-1"), AddressOf("my-shard-3-2"))));
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_STORE"), "");
  EXPECT_EQ(Variable(kube::kJob, kJob, "TMPDIR"), "/scratch");
  const std::string job = JobUid();
  StartJobPod(kJob);
  JoinTarget(3);
  Pass();
  EXPECT_EQ(Message("Ready"), "the Job my-rescue is checking the servers");
  Abandon(2, 3);
  Pass();
  EXPECT_EQ(Message("Ready"), "the Job my-rescue is replaying the best copies");
  EXPECT_EQ(StatusText("/groups/2/state"), "Abandoned");
  PlanFill();
  PassAfter(std::chrono::hours(2));
  EXPECT_EQ(Message("Ready"), "the Job my-rescue is filling the new groups: 512 slots left");
  EXPECT_EQ(Status()["rescue"]["slotsLeft"], 512);
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  EXPECT_EQ(JobUid(), job);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(api_.deletions, IsEmpty());
}

TEST_F(RescueTest, AfterwardsTheReportAndTheOldClaimsAreLeft) {
  Begin();
  RescueSecondGroup();
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(SlotsByGroup(), ElementsAre(std::pair(1, 512), std::pair(3, 512)));
  Rounds(3);
  EXPECT_THAT(ObjectsOf(2), ElementsAre("persistentvolumeclaims/data-my-shard-2-0",
                                        "persistentvolumeclaims/data-my-shard-2-1",
                                        "persistentvolumeclaims/data-my-shard-2-2"));
  EXPECT_NE(JobUid(), "");  // it has the log
  EXPECT_EQ(StatusText("/rescue/wholeUntil"), "2027-01-15T07:59:59.000Z");
  EXPECT_EQ(StatusText("/rescue/keptClaims/2"), "data-my-shard-2-2");
  EXPECT_THAT(StatusText("/rescue/report"), HasSubstr("512-1023"));
  EXPECT_THAT(StatusText("/rescue/ignored"), HasSubstr("recovery of group 2 has ended"));
  EXPECT_THAT(EventText("Rescued"), AllOf(HasSubstr("512-1023"), HasSubstr("data-my-shard-2-2")));
  EXPECT_THAT(Events(), ElementsAre("Warning NoMajority", "Normal Rescuing", "Normal Healthy",
                                    "Warning Rescued"));

  for (int i = 0; i < 3; ++i) Delete(kube::kVolumeClaim, fmt::format("data-my-shard-2-{}", i));
  PatchSpec(R"({"rescue": null})");
  Pass();
  EXPECT_EQ(Message("Ready"), "all members and proxies are healthy");
  EXPECT_FALSE(Status()["rescue"].contains("keptClaims"));
}

TEST_F(RescueTest, LaterScalingKeepsTheOldClaims) {
  Begin();
  RescueSecondGroup();
  SetCount(1);
  Converge();
  EXPECT_THAT(ObjectsOf(3), IsEmpty());
  EXPECT_EQ(ObjectsOf(2).size(), 3U);
}

TEST_F(RescueTest, TheJobHasTheStoreTheScratchVolumeAndTheRoleAdmin) {
  Install(WithStore("backup", R"({"scratch": {"size": "30Gi"}})"));
  stays_connected_ = false;
  LoseTwoVolumes(1);
  Accept();
  for (int i = 0; i < 3; ++i) Round();
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_STORE"), "s3://b/p");
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_CLUSTER"), StatusText("/clusterID"));
  EXPECT_THAT(PodTemplate(kube::kJob, kJob)["spec"]["volumes"].dump(),
              AllOf(HasSubstr("admin.key"), HasSubstr("30Gi")));
}

TEST_F(RescueTest, TheSurvivorsNameResolvesAlthoughItsPodIsNotReady) {
  BeginRescue();
  Delete(kube::kService, "my-shard-2");
  Pass();
  EXPECT_EQ(Get(kube::kService, "my-shard-2")["spec"]["publishNotReadyAddresses"], true);
}

TEST_F(RescueTest, TheTokenFitsToTheEndWhateverTheOldMembersDo) {
  Begin();
  const shardpb::StatusReply leader = ServerIn("my-shard-2-0");
  LoseTwoVolumes(2);
  AcceptAndRunJob();
  JoinTarget(3);
  Abandon(2, 3);
  const std::string job = JobUid();
  ServerIn("my-shard-2-0") = leader;
  ServerIn("my-shard-2-0").set_term(9);
  Rounds(2);
  EXPECT_EQ(Condition("Ready"), "False Rescuing");
  EXPECT_EQ(JobUid(), job);
}

TEST_F(RescueTest, ARefusalIsReportedAndADeletedJobStartsAgain) {
  BeginRescue();
  FailWith(kJob, R"({"error": "--scratch has too little room"})");
  EXPECT_EQ(Condition("Stalled"), "True RescueFailed");
  EXPECT_THAT(Message("Ready"), HasSubstr("spec.backup.scratch has too little room"));
  EXPECT_EQ(Command(), "kubectl -n shop delete job my-rescue");
  const auto arguments = Arguments(kube::kJob, kJob);
  Delete(kube::kJob, kJob);
  Rounds(1);
  EXPECT_EQ(Arguments(kube::kJob, kJob), arguments);
  EXPECT_EQ(Condition("Ready"), "False Rescuing");
}

TEST_F(RescueTest, EmptySlotsAndAnotherCopyEachNeedTheToken) {
  BeginRescue();
  PatchSpec(R"({"rescue": {"acceptEmptySlots": "old-g1t1", "chooseAgain": "old-g1t1"}})");
  for (const std::string flag : {"--empty", "--choose-again"}) {
    Rounds(2);
    EXPECT_THAT(Arguments(kube::kJob, kJob), Not(Contains(flag)));
    FailWith(kJob, Json{{"error", "repeat the command with " + flag}}.dump());
    Accept();
    Rounds(2);
    EXPECT_THAT(Arguments(kube::kJob, kJob), Contains(flag));
  }
}

TEST_F(RescueTest, ANewGroupThatFitsOnNoNodeIsReportedAndGetsACorrectedTemplate) {
  Begin();
  unschedulable_ = {"my-shard-3"};
  LoseTwoVolumes(2);
  Accept();
  Rounds(3);
  PassAfter(std::chrono::minutes(10));
  EXPECT_EQ(Condition("Stalled"), "True Unschedulable");
  EXPECT_THAT(Message("Ready"), HasSubstr("my-shard-3-0 cannot be scheduled"));
  unschedulable_.clear();
  PatchSpec(kNewSettings);
  Rounds(4);
  EXPECT_NE(JobUid(), "");
}

TEST_F(RescueTest, ItAlsoStartsBelowTheFloor) {
  servers_.StartBelowFloor();
  Begin();
  LoseTwoVolumes(2);
  Accept();
  Rounds(4);
  EXPECT_NE(JobUid(), "");
}

TEST_F(RescueTest, TheJobIsHeldToTheLogOfASurvivorThatNoLongerShowsItsTime) {
  Begin();
  LoseTwoVolumes(2);
  servers_.log_time_ms = 0;
  AcceptAndRunJob();
  EXPECT_THAT(Get(kube::kJob, kJob).dump(), HasSubstr(R"(Z,2=5/1200")"));
}

TEST_F(RescueTest, ScalingRestartsAndReplacementsLeaveItAlone) {
  BeginRescue();
  ChangePod("my-shard-2-2", FailProbe);
  ServerIn("my-shard-2-2").set_role("quarantined");
  SetCount(3);
  PatchSpec(kNewSettings);
  Rounds(5);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(api_.deletions, IsEmpty());
  EXPECT_THAT(Sets(), Not(Contains("my-shard-4")));
  LoseVolume(AddressOf("my-shard-1-1"));
  Rounds(1);
  EXPECT_THAT(servers_.calls, ElementsAre("replace 1 2 " + AddressOf("my-shard-1-1")));
  PlanFill();
  FinishRescue();
  Converge();
  EXPECT_EQ(SlotsByGroup().size(), 3U);
}

TEST_F(RescueTest, AJobThatHasAbandonedItsGroupGoesOnWithoutTheToken) {
  BeginRescue();
  const std::string job = JobUid();
  PatchSpec(R"({"rescue": null})");
  Rounds(3);
  EXPECT_EQ(JobUid(), job);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(Command(), HasSubstr(Token("-g2t5")));
}

TEST_F(RescueTest, HibernationStopsTheJobAndWakingStartsItAgain) {
  BeginRescue();
  PatchSpec(R"({"hibernate": true})");
  Rounds(5);
  EXPECT_EQ(Condition("Ready"), "True Hibernated");
  PatchSpec(R"({"hibernate": false})");
  Rounds(4);
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains(HasSubstr("--to=3=")));
}

TEST_F(RescueTest, ALostTargetNeedsANewTokenAndGetsOneSuccessor) {
  BeginRescue();
  LoseTwoVolumes(3);
  EXPECT_EQ(Condition("Stalled"), "True NoMajority");
  EXPECT_THAT(Sets(), Not(Contains("my-shard-4")));
  Accept();
  Rounds(4);
  EXPECT_THAT(Arguments(kube::kJob, kJob), AllOf(Contains("2,3"), Contains(HasSubstr("--to=4="))));
  EXPECT_THAT(Sets(), Not(Contains("my-shard-5")));
}

TEST_F(RescueTest, OnlyAProxyThatKeepsAnOldCatalogIsRestarted) {
  BeginRescue();
  ReportProxy("my-proxy-0", 100);
  ReportProxy("my-proxy-1", 99);
  Pass();
  PassAfter(seconds(19));
  EXPECT_THAT(api_.deletions, IsEmpty());
  PassAfter(seconds(1));
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-proxy-1"));
}

TEST_F(RescueTest, OldPodsOnLostNodesGoAtOnce) {
  Begin(R"({"shards": {"count": 2}, "replacementDelay": "Never"})");
  RescueSecondGroup();
  Json pod = Get(kube::kPod, "my-shard-1-1");
  pod["metadata"].update({{"name", "my-shard-2-1"}, {"deletionTimestamp", Ago(0)}});
  pod["metadata"]["finalizers"] = {"the-kubelet"};
  pod["metadata"]["labels"][api::kGroupLabel] = "2";
  ASSERT_TRUE(api_.Create(kube::kPod, pod).ok());
  Pass();
  EXPECT_THAT(api_.deletions, Not(Contains("pods/my-shard-2-1 force")));
  SetNodeReady("node-1", false);
  Pass();
  EXPECT_THAT(api_.deletions, Contains("pods/my-shard-2-1 force"));
}

// Every operator dies after this many changes.
class DyingRescuerTest : public RescueFixture, public ::testing::WithParamInterface<int> {
 protected:
  void Lives() {
    for (int i = 0; i < 12; ++i) {
      int left = GetParam();
      api_.may_write = servers_.may_write = [&left] { return left-- > 0; };
      Restart();
      Pass();
      api_.may_write = servers_.may_write = [] { return true; };
      RunPods();
    }
  }
  void ExpectOneJobAndOneNewGroup() {
    Lives();
    EXPECT_THAT(Sets(), ElementsAre("my-meta", "my-shard-1", "my-shard-2", "my-shard-3"));
    EXPECT_THAT(Arguments(kube::kJob, kJob), Contains(HasSubstr("--to=3=")));
    Delete(kube::kJob, kJob);
  }
};

TEST_P(DyingRescuerTest, TheOperatorAndTheJobMayEndAfterEachStep) {
  Begin();
  LoseTwoVolumes(2);
  Accept();
  ExpectOneJobAndOneNewGroup();
  JoinTarget(3);
  ExpectOneJobAndOneNewGroup();
  Abandon(2, 3);
  ExpectOneJobAndOneNewGroup();
  PlanFill();
  ExpectOneJobAndOneNewGroup();
  FinishRescue();
  Lives();
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(Sets(), ElementsAre("my-meta", "my-shard-1", "my-shard-3"));
  EXPECT_EQ(Status()["rescue"]["keptClaims"].size(), 3U);
  EXPECT_THAT(servers_.calls, IsEmpty());
}

INSTANTIATE_TEST_SUITE_P(Changes, DyingRescuerTest, ::testing::Values(1, 2));

}  // namespace
}  // namespace kdb::controller
