// A second thing goes wrong during the first.
#include <chrono>

#include "operator/simulation/fixture_test.h"
#include "operator/tasks/roster.h"

namespace kdb::simulation {
namespace {

class SecondEventTest : public ScriptedTest {
 protected:
  static std::string MissingMount(const std::string& part) {
    return fmt::format(
        R"({{"{}": {{"podTemplate": {{"spec": {{"volumes": [{{"name": "x", "secret": {{"secretName": "typo"}}}}]}}}}}}}})",
        part);
  }
  // Returns the condition that offers the rescue.
  Json LoseTwoMembers() {
    Ticks(5);  // clients write after the backup
    LoseVolume("my-shard-1-0");
    LoseVolume("my-shard-1-1");
    EXPECT_EQ(Settle(), "NoMajority");
    return rig_.Condition("Stalled");
  }
  // Afterwards group 2 has the data, and group 1 only its claims.
  void InstallAndRescue() {
    Install();
    LoseTwoMembers();
    Obey();
    ASSERT_EQ(Settle(), "Healthy");
    Change(R"({"rescue": null})");
  }
  void ReinstallWithoutMeta(const std::string& settings = "{}") {
    Json spec = world_.Cluster()["spec"];
    spec.merge_patch(Json::parse(settings));
    world_.Delete(kube::kCluster, kName);
    for (const char* pod : {"my-meta-0", "my-meta-1", "my-meta-2"}) LoseVolume(pod);
    rig_.controllers().Step();
    world_.now += std::chrono::seconds(1);
    world_.Create(kube::kCluster, {{"metadata", {{"name", kName}}}, {"spec", spec}});
  }
  void RemoveLabels() {
    for (const std::string& claim : world_.api.NamesOf(kube::kVolumeClaim)) {
      world_.Patch(kube::kVolumeClaim, claim, {{"metadata", {{"labels", nullptr}}}});
    }
  }
};

TEST_F(SecondEventTest, ARescueWaitsForTheCopyThatWasAccepted) {
  Install(kStore);
  const Json offer = LoseTwoMembers();
  const std::string node = NodeOf("my-shard-1-2");
  world_.SetNodeReady(node, false);
  ASSERT_EQ(person_->Act(offer), absl::OkStatus());
  EXPECT_EQ(Settle(), "CopyAway");
  EXPECT_THAT(message_, HasSubstr("A newer copy may be on my-shard-1-2"));
  EXPECT_FALSE(world_.servers.catalog.has_rescue());
  world_.SetNodeReady(node, true);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(world_.servers.catalog.rescues(0).groups(0).copy().kind(), catalog::Copy::MEMBER);
}

TEST_F(SecondEventTest, AnOlderCopyNeedsANewDecision) {
  Install(kStore);
  const Json offer = LoseTwoMembers();
  LoseVolume("my-shard-1-2");
  ASSERT_EQ(person_->Act(offer), absl::OkStatus());
  EXPECT_EQ(Settle(), "CopyAway");
  Obey();
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(world_.servers.catalog.rescues(0).groups(0).copy().kind(), catalog::Copy::STORE);
}

TEST_F(SecondEventTest, ATokenWithoutTimesStaysValid) {
  Install();
  LoseTwoMembers();
  const std::string token = kube::TextAt(world_.Cluster(), "/status/outage/token");
  Change(Json{{"rescue", {{"groups", {1}}, {"acceptDataLoss", token.substr(0, token.find('w'))}}}}
             .dump());
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, NoPatchIsOfferedWhileASurvivorIsAboutToReport) {
  Install();
  LoseTwoMembers();
  world_.hanging_pods.insert(kube::UidOf(*world_.Find(kube::kPod, "my-shard-1-2")));
  Ticks(2);
  EXPECT_THAT(kube::TextAt(rig_.Condition("Ready"), "/message"), Not(HasSubstr("acceptDataLoss")));
  Ticks(20);
  EXPECT_THAT(kube::TextAt(rig_.Condition("Ready"), "/message"),
              AllOf(HasSubstr("Bring"), HasSubstr("acceptDataLoss")));
}

TEST_F(SecondEventTest, ClaimsWithoutLabelsAreAdoptedAndGrow) {
  Install("{}", 3, kNetworkClass);
  RemoveLabels();
  Change(R"({"shards": {"storage": {"size": "20Gi"}}})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims("/status/capacity/storage"), Each("20Gi"));
}

TEST_F(SecondEventTest, HibernationSeesTheDeletionOfClaimsWithoutLabels) {
  Install(R"({"proxy": {"replicas": 0}})");
  RemoveLabels();
  for (const auto& claim : world_.api.NamesOf(kube::kVolumeClaim))
    world_.Delete(kube::kVolumeClaim, claim);
  Change(R"({"hibernate": true})");
  EXPECT_EQ(Settle(), "ClaimDeleted");
  EXPECT_EQ(world_.servers.volumes.size(), 6);
}

TEST_F(SecondEventTest, MetaIsRecoveredAfterAReinstallation) {
  Install(R"({"shards": {"count": 2}})");
  ReinstallWithoutMeta();
  EXPECT_EQ(Settle(), "MetaLost");
  Obey();
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, AReinstallationWithoutMetaStartsNoMemberOfARescuedGroup) {
  InstallAndRescue();
  ReinstallWithoutMeta();
  EXPECT_EQ(Settle(), "MetaLost");
  EXPECT_EQ(world_.Find(kube::kStatefulSet, "my-shard-1"), nullptr);
  Obey();
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, NoMemberOfARescuedGroupStartsIfTheIdentityIsLostToo) {
  InstallAndRescue();
  world_.Delete(kube::kConfigMap, "my-identity");
  ReinstallWithoutMeta();
  EXPECT_EQ(Settle(), "ForeignVolumes");
  EXPECT_EQ(world_.Find(kube::kStatefulSet, "my-shard-1"), nullptr);
  Obey();
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ARestoreRefusesTheClaimsOfARescuedGroup) {
  InstallAndRescue();
  world_.Delete(kube::kConfigMap, "my-identity");
  for (const char* pod : {"my-shard-2-0", "my-shard-2-1", "my-shard-2-2"}) LoseVolume(pod);
  ReinstallWithoutMeta(R"({"restore": {"store": {"url": "s3://b/p"}}})");
  EXPECT_EQ(Settle(), "RestoreRefused");
}

TEST_F(SecondEventTest, ClaimsWithoutLabelsKeepTheIdentityWhileMetaIsLost) {
  InstallAndRescue();
  RemoveLabels();
  ReinstallWithoutMeta();
  EXPECT_EQ(Settle(), "MetaLost");
  Obey();
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ClaimsWithoutLabelsGetNoSpreadThatTheirVolumesBreak) {
  Install("{}", 2);
  world_.AddNode();
  RemoveLabels();
  ReinstallWithoutMeta(R"({"placement": "Nodes"})");
  EXPECT_EQ(Settle(), "MetaLost");
  EXPECT_EQ(Lines("is pending"), 0);
}

TEST_F(SecondEventTest, NoClusterIsFoundedBesideClaimsWithoutLabels) {
  InstallAndRescue();
  for (const char* pod : {"my-shard-1-0", "my-shard-1-1", "my-shard-1-2"}) LoseVolume(pod);
  RemoveLabels();
  world_.Delete(kube::kConfigMap, "my-identity");
  ReinstallWithoutMeta();
  EXPECT_EQ(Settle(), "ForeignVolumes");
  EXPECT_THAT(message_, AllOf(HasSubstr("my-shard-2-0"), HasSubstr("recover")));
}

TEST_F(SecondEventTest, AScaleInKeepsAClaimWithLostWrites) {
  Install(R"({"shards": {"count": 2}})");
  const std::string claim = "data-my-shard-2-2";
  world_.hanging_pods.insert(kube::UidOf(*world_.Find(kube::kPod, "my-shard-2-2")));
  Json mark;
  mark["metadata"]["annotations"]["kdb.eraft.io/has-lost-writes"] = "true";
  world_.Patch(kube::kVolumeClaim, claim, mark);
  Change(R"({"shards": {"count": 1}})");
  EXPECT_EQ(Settle(), "WritesLost");
  EXPECT_THAT(message_, HasSubstr(claim));
  EXPECT_EQ(OfClaims("/metadata/name").size(), 4);
  world_.Delete(kube::kVolumeClaim, claim);
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, AScaleOutThatWaitsForASlowRollIsNotStalled) {
  Install();
  Change(
      R"({"shards": {"count": 2}, "config": {"kv": {"log-level": "debug"}, "meta": {"log-level": "debug"}}})");
  for (int i = 0; i < 40; ++i) {
    world_.now += std::chrono::minutes(1);
    Ticks(1);
    ASSERT_TRUE(rig_.Is("Stalled", "False")) << rig_.Condition("Stalled");
  }
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ARememberedCommandHoldsTheScaleOutWheneverTheOperatorIsKilled) {
  Install();
  world_.servers.remembered_commands = {"swapdb"};
  Change(R"({"shards": {"count": 2}})");
  for (int writes = 0; writes < 20; ++writes) {
    rig_.KillOperatorAfter(writes);
    Ticks(1);
  }
  rig_.KillOperatorAfter(std::nullopt);
  EXPECT_EQ(Settle(), "CrossGroupCommands");
  EXPECT_TRUE(world_.servers.remembered_commands.empty());
  EXPECT_EQ(world_.servers.moves.SlotsOf(2), 0);
}

TEST_F(SecondEventTest, OnlyTheDatabasesAreSpreadWheneverTheOperatorIsKilled) {
  Install();
  world_.servers.sharing.Get(1).set_keys(1);
  Change(R"({"shards": {"count": 2, "spread": "Databases"}})");
  for (int tick = 0; tick < 60; ++tick) {
    rig_.KillOperatorAfter(tick % 3);
    Ticks(1);
  }
  rig_.KillOperatorAfter(std::nullopt);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(world_.servers.moves.SlotsOf(2), 1);
}

TEST_F(SecondEventTest, ARescueGivesTheSchedulerTime) {
  Install();
  LoseTwoMembers();
  for (const std::string& node : world_.api.NamesOf(kube::kNode)) world_.full_nodes.insert(node);
  Obey();
  Ticks(10);
  EXPECT_TRUE(rig_.Is("Stalled", "False"));
  EXPECT_EQ(Settle(), "Unschedulable");
}

TEST_F(SecondEventTest, AJobThatResumesARescueGetsTheAcceptedTime) {
  Install();
  LoseTwoMembers();
  Obey();
  for (int i = 0; i < 50 && !world_.servers.catalog.has_rescue(); ++i) Ticks(1);
  ASSERT_TRUE(world_.servers.catalog.has_rescue());
  world_.Delete(kube::kJob, "my-rescue");
  Ticks(2);
  const Json* job = world_.Find(kube::kJob, "my-rescue");
  ASSERT_NE(job, nullptr);
  EXPECT_THAT(job->dump(), HasSubstr(R"("KDB_WHOLE_UNTIL","value":"1=20)"));
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ChoosingAgainKeepsTheAcceptedTime) {
  Install();
  LoseTwoMembers();
  Obey();
  for (int i = 0; i < 50 && !world_.servers.catalog.has_rescue(); ++i) Ticks(1);
  Json spec;
  spec["rescue"]["chooseAgain"] = kube::TextAt(world_.Cluster(), "/spec/rescue/acceptDataLoss");
  Change(spec.dump());
  world_.Delete(kube::kJob, "my-rescue");
  Ticks(2);
  const Json* job = world_.Find(kube::kJob, "my-rescue");
  ASSERT_NE(job, nullptr);
  EXPECT_THAT(job->dump(),
              AllOf(HasSubstr("--choose-again"), HasSubstr(R"("KDB_WHOLE_UNTIL","value":"1=20)")));
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ARescuedGroupStopsAlthoughItsClaimsCannotBeMarked) {
  Install();
  LoseTwoMembers();
  const auto admit = world_.api.admit;
  world_.api.admit = [admit](const kube::Kind& kind, const Json& before, Json& after) {
    return tasks::IsAbandoned(after) ? absl::PermissionDeniedError("a webhook denies it")
                                     : admit(kind, before, after);
  };
  Obey();
  Ticks(60);
  EXPECT_EQ(world_.Find(kube::kStatefulSet, "my-shard-1"), nullptr);
  world_.api.admit = admit;
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ARescueThatWaitsForANodeTriesNoNewClass) {
  Install(R"({"shards": {"storage": {"className": "local"}}})");
  LoseTwoMembers();
  for (const std::string& node : world_.api.NamesOf(kube::kNode)) world_.full_nodes.insert(node);
  Obey();
  Change(R"({"moveMembers": true, "shards": {"storage": {"className": "network"}}})");
  Ticks(80);
  EXPECT_THAT(OfClaims("/spec/storageClassName"), Each("local"));
  EXPECT_EQ(Settle(), "Unschedulable");
  EXPECT_THAT(message_, HasSubstr("Without spec.moveMembers"));
  Change(R"({"moveMembers": null})");
  Ticks(20);
  world_.full_nodes.clear();
  Ticks(20);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(
      kube::TextAt(*world_.Find(kube::kVolumeClaim, "data-my-shard-2-0"), "/spec/storageClassName"),
      "network");
}

TEST_F(SecondEventTest, APodThatHangsIsQuotedAndARollbackReplacesIt) {
  Install();
  Change(MissingMount("shards"));
  EXPECT_EQ(Settle(), "PodNotStarted");
  EXPECT_THAT(message_, HasSubstr(R"(secret "typo" not found)"));
  Change(R"({"shards": {"podTemplate": null}})");
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ASizeThatOnlyANewGroupHasCanBeTakenBack) {
  Install();
  Change(R"({"shards": {"count": 2, "storage": {"size": "20Gi"}}})");
  EXPECT_EQ(Settle(), "VolumeNotGrown");
  EXPECT_THAT(message_, HasSubstr("spec.moveMembers"));
  Change(R"({"shards": {"storage": {"size": "10Gi"}}})");
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, VolumesFromAnotherNamespaceAreNamed) {
  Install(kStore);
  ASSERT_FALSE(world_.api.NamesOf(kube::kCronJob).empty());
  for (catalog::Member& member : *world_.servers.catalog.mutable_meta()->mutable_members()) {
    std::string& address = *member.mutable_address();
    address.replace(address.find(kNamespace), 4, "old");
  }
  EXPECT_EQ(Settle(), "NamespaceChanged");
  EXPECT_THAT(message_, HasSubstr("from the namespace old"));
  EXPECT_EQ(world_.Find(kube::kDeployment, "my-proxy"), nullptr);
  EXPECT_TRUE(world_.api.NamesOf(kube::kCronJob).empty());
  world_.Create(kube::kBackup, {{"metadata", {{"name", "now"}}}, {"spec", {{"cluster", kName}}}});
  Ticks(20);
  EXPECT_THAT(kube::TextAt(*world_.Find(kube::kBackup, "now"), "/status/conditions/0/message"),
              HasSubstr("another namespace"));
}

TEST_F(SecondEventTest, VolumesFromAnotherNamespaceAreNamedWithoutACatalog) {
  Install(kStore);
  std::string& address = world_.servers.unproven_meta_address;
  address = world_.servers.catalog.meta().members(0).address();
  address.replace(address.find(kNamespace), 4, "old");
  EXPECT_EQ(Settle(), "NamespaceChanged");
  EXPECT_THAT(message_, HasSubstr("from the namespace old"));
  EXPECT_EQ(world_.Find(kube::kDeployment, "my-proxy"), nullptr);
  EXPECT_TRUE(world_.api.NamesOf(kube::kCronJob).empty());
  address.clear();
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, ARescueWhosePodHangsStallsWithinTwoMinutes) {
  Install(MissingMount("backup"));
  LoseTwoMembers();
  Obey();
  Ticks(8);
  EXPECT_TRUE(rig_.Is("Stalled", "False"));
  Ticks(52);
  EXPECT_THAT(kube::TextAt(rig_.Condition("Stalled"), "/message"), HasSubstr(R"(secret "typo")"));
}

TEST_F(SecondEventTest, RepairsUseTheWorkingImageWhileTheSpecsImageIsTooOld) {
  Install(R"({"image": "kdb:0.11.0"})");
  Change(R"({"image": "kdb:0.10.0"})");
  LoseVolume("my-shard-1-1");
  world_.Delete(kube::kStatefulSet, "my-meta");
  Ticks(60);
  EXPECT_EQ(Settle(), "ImageTooOld");
  EXPECT_EQ(kube::TextAt(world_.Cluster(), "/status/members"), "6/6");
  for (const Json* pod : world_.All(kube::kPod)) {
    EXPECT_EQ(kube::TextAt(*pod, "/spec/containers/0/image"), "kdb:0.11.0");
  }
  Change(R"({"image": "kdb:0.11.0"})");
  EXPECT_EQ(Settle(), "Healthy");
}

TEST_F(SecondEventTest, HibernationGivesUpAPodOnALostNodeAfterTheDelay) {
  Install(R"({"replacementDelay": "1m"})");
  world_.SetNodeReady("node-2", false);
  Change(R"({"hibernate": true})");
  Ticks(10);
  EXPECT_THAT(kube::TextAt(rig_.Condition("Ready"), "/message"),
              HasSubstr("node node-2 is not ready"));
  EXPECT_EQ(Settle(), "Hibernated");
  EXPECT_EQ(world_.servers.volumes.size(), 6);
}

}  // namespace
}  // namespace kdb::simulation
