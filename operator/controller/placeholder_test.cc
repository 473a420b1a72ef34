// A good volume stays until a placeholder runs, and a spread comes only when it strands no member.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/bad_days_fixture_test.h"
#include "operator/resources/spread.h"

namespace kdb::controller {
namespace {

using std::chrono::seconds;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class PlaceholderTest : public BadDaysFixture {
 protected:
  static constexpr char kJob[] = "my-placeholder-1";

  void LoseMember(const std::string& spec = R"({"meta": {"replicas": 1}})") {
    Start(spec);
    lost_ = ServerIn("my-shard-1-2");
    LoseNode("node-2");
    Pass();
    clock_.now += seconds(600);
  }
  void ExpectNoPlace(const char* cause) {
    EXPECT_THAT(DeletedClaims(), IsEmpty());
    EXPECT_EQ(Condition("Stalled"), "True NoPlace");
    EXPECT_THAT(Message("Stalled"),
                AllOf(HasSubstr(cause), HasSubstr("delete the PVC data-my-shard-1-2")));
  }
  bool TestsStorage() {
    return Get(kube::kJob, kJob)["spec"]["template"]["spec"]["volumes"].back().contains(
        "ephemeral");
  }
  void RefusePods(const char* message) {
    podless_ = {kJob};
    Pass();
    const Json event{{"metadata", {{"name", "refusal"}, {"namespace", "shop"}}},
                     {"involvedObject", {{"name", kJob}}},
                     {"message", message}};
    ASSERT_TRUE(api_.Create(kube::kEvent, event).ok());
  }
  void SetZones(const std::string& zones) {
    for (size_t i = 0; i < zones.size(); ++i) {
      Json patch;
      patch["metadata"]["labels"][resources::kZoneLabel] = zones.substr(i, 1);
      ASSERT_TRUE(api_.Patch(kube::kNode, "", fmt::format("node-{}", i), patch).ok());
    }
  }
  int MostInOnePlace() {
    return resources::SpreadOf(Get(kube::kStatefulSet, "my-shard-1")["spec"]["template"]).most;
  }

  shardpb::StatusReply lost_;
};

TEST_F(PlaceholderTest, WithoutAPlaceTheVolumeStaysAndTheClusterStallsAfterTenMinutes) {
  LoseMember();
  unschedulable_ = {kJob};
  Rounds(5);
  PassAfter(seconds(500));
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  PassAfter(seconds(100));
  ExpectNoPlace("cannot be scheduled");
}

TEST_F(PlaceholderTest, ANodeThatReturnsFirstCostsOnlyThePlaceholder) {
  LoseMember();
  Rounds(1);
  SetNodeReady("node-2", true);
  servers_.servers[AddressOf("my-shard-1-2")] = lost_;
  Rounds(2);
  EXPECT_THAT(api_.deletions, ElementsAre("jobs/my-placeholder-1"));
}

TEST_F(PlaceholderTest, TheDelayStartsAgainWithTheMajorityAndWithANewOperator) {
  LoseMember();
  auto second = servers_.servers.extract(AddressOf("my-shard-1-0"));
  Pass();
  servers_.servers.insert(std::move(second));
  Pass();
  PassAfter(seconds(599));
  Restart();
  Pass();
  PassAfter(seconds(599));
  EXPECT_THAT(api_.deletions, IsEmpty());
  EXPECT_FALSE(Has(kube::kJob, kJob));
  PassAfter(seconds(1));
  EXPECT_TRUE(TestsStorage());
}

TEST_F(PlaceholderTest, APlaceholderOnANodeThatAnAutoscalerRemovesProvesNothing) {
  LoseMember();
  Rounds(1);
  const Json taint = Json::parse(R"({"spec": {"taints": [{"key": "x", "effect": "NoSchedule"}]}})");
  ASSERT_TRUE(api_.Patch(kube::kNode, "", "node-4", taint).ok());
  Pass();
  EXPECT_THAT(DeletedClaims(), IsEmpty());
  EXPECT_FALSE(Has(kube::kJob, kJob));
}

TEST_F(PlaceholderTest, DataThatDoesNotFitKeepsTheVolume) {
  LoseMember();
  ServerIn("my-shard-1-0").set_bytes(uint64_t{11} << 30);
  Rounds(3);
  EXPECT_EQ(Condition("Stalled"), "True NoRoom");
  EXPECT_THAT(DeletedClaims(), IsEmpty());
}

TEST_F(PlaceholderTest, APolicyThatRefusesTheJobIsQuoted) {
  LoseMember();
  api_.refusals[kJob] = absl::PermissionDeniedError("no Jobs here");
  Rounds(5);
  ExpectNoPlace("no Jobs here");
}

TEST_F(PlaceholderTest, AFullQuotaIsQuoted) {
  LoseMember();
  RefusePods("exceeded quota: ephemeral-storage");
  Rounds(5);
  ExpectNoPlace("exceeded quota");
  EXPECT_TRUE(TestsStorage());
}

TEST_F(PlaceholderTest, ABadTemplateCostsNoVolume) {
  LoseMember();
  on_start_ = CrashServer;
  PatchSpec(kNewSettings);
  Rounds(6);
  ExpectNoPlace("wrong setting");
}

TEST_F(PlaceholderTest, APolicyAgainstEphemeralVolumesGetsAnEmptyDir) {
  LoseMember();
  RefusePods("ephemeral volumes are forbidden");
  Pass();
  EXPECT_FALSE(TestsStorage());
  podless_.clear();
  Rounds(2);
  EXPECT_THAT(DeletedClaims(), ElementsAre("my-shard-1-2"));
}

TEST_F(PlaceholderTest, AClassThatRetainsVolumesGetsAnEmptyDir) {
  LoseMember();
  ASSERT_TRUE(api_.Patch(kube::kStorageClass, "", "standard", {{"reclaimPolicy", "Retain"}}).ok());
  Pass();
  EXPECT_FALSE(TestsStorage());
}

TEST_F(PlaceholderTest, APendingPlaceholderYieldsToASuccessorForTwoMinutes) {
  LoseMember("{}");
  unschedulable_ = {"my-placeholder-0", "my-shard-1"};
  Rounds(5);
  EXPECT_THAT(DeletedClaims(), ElementsAre("my-shard-1-2"));
  EXPECT_THAT(api_.NamesOf(kube::kJob), IsEmpty());
  PassAfter(seconds(120));
  EXPECT_THAT(api_.NamesOf(kube::kJob), ElementsAre("my-placeholder-0"));
}

TEST_F(PlaceholderTest, AGroupGetsItsSpreadOnlyWhenItsMembersSatisfyIt) {
  Start();
  PatchSpec(R"({"placement": "Zones"})");
  Rounds(1);
  EXPECT_THAT(Message("FaultTolerant"), HasSubstr("lacks the label"));
  SetZones("aba");
  Rounds(1);
  EXPECT_EQ(Condition("FaultTolerant"), "False TooFewZones");
  EXPECT_EQ(MostInOnePlace(), 0);
  SetZones("abc");
  Rounds(2);
  EXPECT_EQ(MostInOnePlace(), 1);
  EXPECT_EQ(Condition("FaultTolerant"), "True Spread");
  EXPECT_THAT(api_.deletions, IsEmpty());
}

TEST_F(PlaceholderTest, FewerReplicasKeepTheLooserSpreadThatTheySatisfy) {
  SetZones("aabbc");
  Start(R"({"placement": "Zones", "shards": {"replicas": 5}})");
  PatchSpec(R"({"shards": {"replicas": 3}})");
  Converge();
  EXPECT_EQ(MostInOnePlace(), 2);
}

TEST_F(PlaceholderTest, PendingPodsLoseASpreadThatIsTakenBack) {
  unschedulable_ = {"my-meta", "my-shard-1"};
  CreateCluster(R"({"placement": "Zones"})");
  Rounds(2);
  EXPECT_THAT(Message("Ready"), HasSubstr("set spec.placement to Preferred"));
  unschedulable_.clear();
  PatchSpec(R"({"placement": null})");
  Converge();
}

TEST_F(PlaceholderTest, AMoveThatFindsNoPlaceBacksOffForAnHour) {
  SetZones("abacc");
  Start(R"({"meta": {"replicas": 1}})");
  unschedulable_ = {kJob};
  PatchSpec(R"({"moveMembers": true})");
  Rounds(5);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  PassAfter(seconds(600));
  Restart();
  PassAfter(seconds(3599));
  EXPECT_THAT(api_.deletions, ElementsAre("jobs/my-placeholder-1"));
  unschedulable_.clear();
  Rounds(2);
  EXPECT_THAT(DeletedClaims(), ElementsAre("my-shard-1-2"));
  EXPECT_EQ(resources::SpreadOf(Get(kube::kPod, "my-shard-1-2")).most, 1);
  Rounds(1);
  EXPECT_EQ(MostInOnePlace(), 0);
}

}  // namespace
}  // namespace kdb::controller
