// spec.standby: the replayer bootstraps the cluster, which then serves nothing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/role/standby_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

using StandbyTest = StandbyFixture;

TEST_F(StandbyTest, OnlyTheReplayerBootstrapsAndJoins) {
  BeginStandby();
  EXPECT_EQ(Condition("Standby"), "False Creating");
  EXPECT_EQ(Status()["standby"]["promoted"], false);
  BootstrapMeta();
  Rounds(3);
  EXPECT_FALSE(Status().contains("clusterID"));
  FollowAndJoin();
  ReportPoint(0).set_activity("restoring: 40%");
  Rounds(3);
  EXPECT_EQ(StatusText("/clusterID"), OwnId());
  EXPECT_EQ(Condition("Ready"), "False Filling");
  EXPECT_EQ(Condition("Standby"), "False Filling");
  EXPECT_EQ(StatusText("/standby/activity"), "restoring: 40%");
  PassAfter(std::chrono::hours(2));
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(StandbyTest, AHealthyStandbyIsReadyAndServesNothing) {
  StartStandby(R"({"backup": {"store": {"url": "s3://east"}}, "auth": {"usersSecretName": "acl"},
                   "databases": [{"number": 1, "maxSize": "1Gi"}], "shards": {"balance": "Auto"}})");
  EXPECT_EQ(Condition("Ready"), "True Standby");
  EXPECT_EQ(Condition("Available"), "False Standby");
  EXPECT_EQ(Condition("Progressing"), "False Done");
  EXPECT_EQ(Condition("FaultTolerant"), "True Spread");
  EXPECT_EQ(Condition("BackupHealthy"), "Unknown Standby");
  EXPECT_EQ(Condition("DatabasesLimited"), "Unknown Standby");
  EXPECT_EQ(StatusText("/standby/primary"), "west");
  EXPECT_EQ(StatusText("/standby/time"), Ago(5));
  EXPECT_EQ(ProxyCount(), 0);
  EXPECT_THAT(api_.NamesOf(kube::kCronJob), IsEmpty());
  EXPECT_FALSE(Has(kube::kDeployment, "my-archive"));
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(TimeToNextPass(), std::chrono::seconds(15));
  EXPECT_THAT(Get(kube::kNetworkPolicy, "my-internal").dump(), HasSubstr("\"standby\""));
}

TEST_F(StandbyTest, TheConditionNamesWhyItDoesNotFollow) {
  StartStandby();
  PassAfter(std::chrono::seconds(70));
  EXPECT_EQ(Condition("Standby"), "False Behind");
  EXPECT_EQ(Condition("Ready"), "True Standby");
  EXPECT_EQ(CountEvents("Behind"), 1);
  ReportPoint(Now()).set_problem("no room in --scratch");
  Pass();
  EXPECT_EQ(Condition("Standby"), "False ReplayerProblem");
  EXPECT_EQ(StatusText("/standby/problem"), "no room in spec.standby.scratch");
  ReportPoint(Now()).set_age_ms(20'000);
  Pass();
  EXPECT_EQ(Condition("Standby"), "False ReplayerDown");
  servers_.meta_leader = absl::UnavailableError("no leader");
  Pass();
  EXPECT_EQ(Condition("Standby"), "Unknown MetaUnavailable");
  EXPECT_EQ(StatusText("/standby/time"), Ago(0));
}

TEST_F(StandbyTest, ANewLeaderWithoutAReportChangesNothing) {
  StartStandby();
  servers_.replayer.reset();
  Rounds(1);
  EXPECT_EQ(Condition("Standby"), "True Following");
  EXPECT_EQ(Condition("Ready"), "True Standby");
}

TEST_F(StandbyTest, ACrashingReplayerIsQuotedAndGetsACorrectedSpec) {
  BeginStandby();
  ChangePod(kReplayerPod, [](Json& pod) {
    CrashServer(pod);
    pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["message"] =
        R"({"error": "the store has several clusters: choose one with --cluster"})";
  });
  Rounds(5);
  EXPECT_EQ(Condition("Stalled"), "True ReplayerFails");
  EXPECT_THAT(Message("Standby"), HasSubstr("choose one with spec.standby.clusterID"));
  PatchSpec(R"({"standby": {"clusterID": "west"}})");
  Rounds(3);
  EXPECT_THAT(Get(kube::kPod, kReplayerPod)["spec"].dump(), HasSubstr("KDB_CLUSTER"));
  EXPECT_EQ(Condition("Ready"), "False Creating");
}

TEST_F(StandbyTest, TheReplayerWaitsForItsSecret) {
  CreateCluster(StandbySpec(R"({"standby": {"store": {"credentialsSecretName": "other"}}})"));
  Rounds(4);
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
  EXPECT_FALSE(Has(kube::kStatefulSet, kReplayer));
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(StandbyTest, ItReplacesAMember) {
  StartStandby();
  LoseVolume(AddressOf("my-shard-2-1"));
  Follow(4);
  EXPECT_THAT(servers_.calls, ElementsAre("replace 2 2 " + AddressOf("my-shard-2-1")));
  EXPECT_EQ(Condition("Ready"), "True Standby");
}

TEST_F(StandbyTest, AnUpgradeRestartsTheServersAndTheReplayer) {
  StartStandby();
  const std::string scratch = kube::UidOf(Get(kube::kVolumeClaim, kScratch));
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next"})");
  Follow(50);
  EXPECT_EQ(Condition("Ready"), "True Standby") << Message("Ready");
  for (const std::string& pod : api_.NamesOf(kube::kPod)) {
    EXPECT_EQ(Get(kube::kPod, pod)["spec"]["containers"][0]["image"], "eraftkdb/eraftkdb:next");
  }
  EXPECT_EQ(kube::UidOf(Get(kube::kVolumeClaim, kScratch)), scratch);
}

TEST_F(StandbyTest, AnotherCountWaitsForThePromotion) {
  StartStandby(R"({"standby": {"scratch": {"size": "5Gi"}}})");
  const auto pods = PodUids();
  for (const int count : {1, 3}) {
    SetCount(count);
    Follow(3);
    EXPECT_EQ(PodUids(), pods);
    EXPECT_THAT(Message("Ready"), HasSubstr("spec.shards.count applies after the promotion"));
  }
  EXPECT_THAT(servers_.calls, IsEmpty());
  FinishPromotion();
  Converge();
  EXPECT_EQ(SlotsByGroup().size(), 3u);
}

TEST_F(StandbyTest, ALargerScratchGrowsTheVolume) {
  StartStandby();
  EXPECT_EQ(Get(kube::kVolumeClaim, kScratch)["spec"]["resources"]["requests"]["storage"],
            "20480Mi");
  PatchSpec(R"({"standby": {"scratch": {"size": "50Gi"}}})");
  Follow(5);
  EXPECT_EQ(Get(kube::kVolumeClaim, kScratch)["status"]["capacity"]["storage"], "50Gi");
  EXPECT_THAT(Get(kube::kStatefulSet, kReplayer).dump(), HasSubstr("50Gi"));
  EXPECT_EQ(Condition("Ready"), "True Standby");
}

TEST_F(StandbyTest, AVolumeOnALostNodeIsReplacedAfterTheDelay) {
  StartStandby();
  SetNodeReady("node-0", false);
  Delete(kube::kPod, kReplayerPod);
  Follow(3);
  EXPECT_EQ(Condition("Standby"), "False ReplayerDown");
  EXPECT_THAT(DeletedClaims(), Not(Contains(kReplayerPod)));
  PassAfter(std::chrono::minutes(11));
  Follow(4);
  EXPECT_THAT(DeletedClaims(), Contains(kReplayerPod));
  EXPECT_EQ(Condition("Standby"), "True Following") << Message("Standby");
}

TEST_F(StandbyTest, ItHibernatesAndWakes) {
  StartStandby();
  PatchSpec(R"({"hibernate": true})");
  Rounds(4);
  EXPECT_EQ(Condition("Ready"), "True Hibernated");
  EXPECT_EQ(Condition("Standby"), "False Hibernated");
  EXPECT_THAT(api_.NamesOf(kube::kPod), IsEmpty());
  PatchSpec(R"({"hibernate": false})");
  Follow(4);
  EXPECT_EQ(Condition("Standby"), "True Following");
  EXPECT_THAT(DeletedClaims(), IsEmpty());
  EXPECT_EQ(ProxyCount(), 0);
}

TEST_F(StandbyTest, RemovingTheFieldNeverMakesAPrimary) {
  BeginStandby();
  PatchSpec(R"({"standby": null})");
  for (int stage = 0; stage < 3; ++stage) {
    if (stage == 1) BootstrapMeta();
    if (stage == 2) FollowAndJoin();
    Restart();
    Rounds(4);
    EXPECT_EQ(Condition("Stalled"), "True StandbyRemoved") << stage;
    EXPECT_THAT(servers_.calls, IsEmpty());
    EXPECT_EQ(ProxyCount(), 0);
    EXPECT_TRUE(Has(kube::kPod, kReplayerPod));
  }
  PatchSpec(StandbySpec());
  Follow(2);
  EXPECT_EQ(Condition("Ready"), "True Standby");
}

TEST_F(StandbyTest, KeptVolumesStayAStandby) {
  StartStandby();
  Reinstall(R"({"shards": {"count": 2}})");
  Rounds(5);
  EXPECT_EQ(Condition("Ready"), "False StandbyRemoved");
  EXPECT_EQ(ProxyCount(), 0);
  PatchSpec(StandbySpec());
  Follow(3);
  EXPECT_EQ(Condition("Standby"), "True Following");
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(DeletedClaims(), IsEmpty());
}

TEST_F(StandbyTest, TheVolumesOfAPrimaryAreRefusedAndNotServed) {
  Start(R"({"shards": {"count": 2}})");
  Reinstall(StandbySpec());
  Rounds(5);
  EXPECT_EQ(Condition("Stalled"), "True StandbyRefused");
  EXPECT_FALSE(Has(kube::kStatefulSet, kReplayer));
  EXPECT_EQ(ProxyCount(), 0);
}

TEST_F(StandbyTest, TheVolumesOfAPromotedClusterDoNotServeAsAnotherStandby) {
  StartStandby();
  FinishPromotion();
  Converge();
  Reinstall(StandbySpec(R"({"standby": {"clusterID": "north"}})"));
  Rounds(5);
  EXPECT_EQ(Condition("Stalled"), "True StandbyRefused");
  EXPECT_FALSE(Has(kube::kStatefulSet, kReplayer));
  EXPECT_EQ(ProxyCount(), 0);
  Reinstall(StandbySpec(R"({"standby": {"clusterID": "west"}})"));
  Converge();
  EXPECT_GT(ProxyCount(), 0);
}

TEST_F(StandbyTest, NoQuorumLossRecoveryIsOffered) {
  StartStandby();
  for (const char* pod : {"my-shard-1-0", "my-shard-1-1"}) LoseVolume(AddressOf(pod));
  Follow(3);
  EXPECT_THAT(Message("Ready"), HasSubstr("A standby has no quorum-loss recovery"));
  EXPECT_EQ(StatusText("/outage/command"), "");
}

TEST_F(StandbyTest, TheDefaultScratchGrowsWithTheGroupsVolumes) {
  StartStandby();
  PatchSpec(R"({"shards": {"storage": {"size": "20Gi"}}})");
  Follow(8);
  EXPECT_EQ(Get(kube::kVolumeClaim, kScratch)["spec"]["resources"]["requests"]["storage"],
            "40960Mi");
}

TEST_F(StandbyTest, ANewStandbyForgetsTheIdAndTheScratchOfAnEarlierOne) {
  StartStandby();
  Reinstall(StandbySpec());
  for (const auto& name : api_.NamesOf(kube::kVolumeClaim)) {
    if (name != kScratch) Delete(kube::kVolumeClaim, name);
  }
  servers_.catalog.Clear();
  servers_.replayer.reset();
  clock_.now += std::chrono::minutes(1);
  Rounds(8);
  EXPECT_THAT(DeletedClaims(), ElementsAre(kReplayerPod));
  EXPECT_TRUE(Has(kube::kPod, kReplayerPod)) << Message("Ready");
  EXPECT_THAT(Condition("Ready"), StartsWith("False Creating"));
  EXPECT_THAT(servers_.calls, IsEmpty());
}

}  // namespace
}  // namespace kdb::controller
