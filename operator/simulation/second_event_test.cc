// A second thing goes wrong during the first.
#include <chrono>

#include "operator/simulation/fixture_test.h"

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
  EXPECT_THAT(message_, HasSubstr("A newer copy may be with my-shard-1-2"));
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
  const Json spec = world_.Cluster()["spec"];
  world_.Delete(kube::kCluster, kName);
  for (const char* pod : {"my-meta-0", "my-meta-1", "my-meta-2"}) LoseVolume(pod);
  rig_.controllers().Step();
  world_.now += std::chrono::seconds(1);
  world_.Create(kube::kCluster, {{"metadata", {{"name", kName}}}, {"spec", spec}});
  EXPECT_EQ(Settle(), "MetaLost");
  Obey();
  EXPECT_EQ(Settle(), "Healthy");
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
  Install();
  for (catalog::Member& member : *world_.servers.catalog.mutable_meta()->mutable_members()) {
    std::string& address = *member.mutable_address();
    address.replace(address.find(kNamespace), 4, "old");
  }
  EXPECT_EQ(Settle(), "NamespaceChanged");
  EXPECT_THAT(message_, HasSubstr("from the namespace old"));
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
