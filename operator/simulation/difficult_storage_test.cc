// The storage, a policy or a person does not do what the operator expects of a claim.
#include <chrono>
#include <functional>

#include "operator/resources/quantity.h"
#include "operator/simulation/fixture_test.h"

namespace kdb::simulation {
namespace {

constexpr char kClassName[] = "/spec/storageClassName";
constexpr char kRequest[] = "/spec/resources/requests/storage";
constexpr char kCapacity[] = "/status/capacity/storage";
constexpr char kMoved[] = "the operator deletes PersistentVolumeClaim data-my-shard";

class DifficultStorageTest : public ScriptedTest {
 protected:
  static constexpr char kTwoGroups[] = R"({"shards": {"count": 2}, "proxy": {"replicas": 1}})";
  static constexpr char kToNetwork[] =
      R"({"moveMembers": true, "shards": {"storage": {"className": "network"}}})";

  // `change` sees every write to a claim of a shard group. `before` is null for a new claim.
  void OnClaims(const std::function<void(const Json& before, Json& claim)>& change) {
    world_.api.admit = [change, admit = world_.api.admit](const kube::Kind& kind,
                                                          const Json& before, Json& after) {
      if (kind == kube::kVolumeClaim && kube::NameOf(after).starts_with("data-my-shard-")) {
        change(before, after);
      }
      return admit(kind, before, after);
    };
  }
  void SetInNewClaims(const char* field, const char* value) {
    OnClaims([=](const Json& before, Json& claim) {
      if (before.is_null()) claim[Json::json_pointer(field)] = value;
    });
  }
  // Kubernetes tries such a growth for ever, so Settle would not return.
  void RefuseGrowthBeyondOneTebibyte() {
    OnClaims([](const Json& before, Json& claim) {
      if (kube::TextAt(before, kCapacity) == kube::TextAt(claim, kCapacity)) return;
      Json& status = claim["status"];
      status.erase("conditions");
      status.erase("allocatedResourceStatuses");
      status["allocatedResources"] = status["capacity"];
      if (resources::BytesOf(status["capacity"]["storage"]) <= uint64_t{1} << 40) return;
      status["capacity"] = before["status"]["capacity"];
      status["allocatedResourceStatuses"]["storage"] = "ControllerResizeInfeasible";
      status["conditions"][0] = {{"type", "ControllerResizeError"}, {"message", "too large"}};
    });
  }
  void AskForTooMuch() {
    Install(kTwoGroups, 3, kNetworkClass);
    RefuseGrowthBeyondOneTebibyte();
    Resize("10Ti");
    Ticks(3);
    ASSERT_EQ(Of("Stalled", "/reason"), "VolumeNotGrown");
  }
  void Resize(const char* size) {
    Change(fmt::format(R"({{"shards": {{"storage": {{"size": "{}"}}}}}})", size));
  }
  void BeginTrial() {
    Change(kToNetwork);
    while (Lines(kMoved) == 0 && world_.now < std::chrono::minutes(5)) Ticks(1);
  }
  std::string Of(const char* condition, const char* field) {
    return kube::TextAt(rig_.Condition(condition), field);
  }
  std::string SizeInSet(const char* name) {
    const Json& set = *world_.Find(kube::kStatefulSet, name);
    return kube::TextAt(kube::PartAt(set, "/spec/volumeClaimTemplates/0"), kRequest);
  }
};

TEST_F(DifficultStorageTest, AGrowthThatFailedIsTriedAgainWithASmallerSize) {
  AskForTooMuch();
  Change(R"({"moveMembers": true, "shards": {"storage": {"size": "20Gi"}}})");
  Ticks(8);
  EXPECT_THAT(OfClaims(kCapacity), Each("20Gi"));
  EXPECT_EQ(Of("Ready", "/reason"), "Healthy");
  EXPECT_EQ(Lines(kMoved), 0);
}

TEST_F(DifficultStorageTest, AGrowthThatFailedIsTakenBackWithoutAMove) {
  AskForTooMuch();
  Change(R"({"moveMembers": true, "shards": {"storage": {"size": "10Gi"}}})");
  Ticks(8);
  EXPECT_EQ(Of("Ready", "/reason"), "Healthy");
  EXPECT_EQ(Lines(kMoved), 0);
}

TEST_F(DifficultStorageTest, RepairsDoNotAskForASizeThatHasFailed) {
  AskForTooMuch();
  world_.hanging_pods.insert(kube::UidOf(*world_.Find(kube::kPod, "my-shard-1-1")));
  Change(R"({"moveMembers": true})");
  Ticks(5);
  EXPECT_EQ(SizeInSet("my-shard-2"), "10Gi");
}

TEST_F(DifficultStorageTest, AVolumeThatSomebodyElseHasGrownStays) {
  Install(kTwoGroups, 3, kNetworkClass);
  Change(R"({"moveMembers": true})");
  world_.Patch(kube::kVolumeClaim, "data-my-shard-2-1",
               {{"spec", {{"resources", {{"requests", {{"storage", "15Gi"}}}}}}}});
  EXPECT_EQ(Settle(), "Healthy");
  Resize("12Gi");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(Lines(kMoved), 0);
}

TEST_F(DifficultStorageTest, VolumesThatTheOperatorHasGrownShrinkAgain) {
  Install(kTwoGroups, 3, kNetworkClass);
  Resize("20Gi");
  Settle();
  Change(R"({"moveMembers": true, "shards": {"storage": {"size": "10Gi"}}})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims(kCapacity), Each("10Gi"));
}

TEST_F(DifficultStorageTest, APolicyThatEnlargesClaimsCostsEachMemberOneMove) {
  Install(kTwoGroups);
  SetInNewClaims(kRequest, "8Gi");
  Change(R"({"moveMembers": true, "shards": {"storage": {"size": "5Gi"}}})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(Lines(kMoved), 6);
}

TEST_F(DifficultStorageTest, APolicyThatCapsClaimsEndsTheTrial) {
  Install(kTwoGroups);
  SetInNewClaims(kRequest, "10Gi");
  Change(R"({"moveMembers": true, "shards": {"storage": {"size": "20Gi"}}})");
  EXPECT_EQ(Settle(), "VolumeNotGrown");
  EXPECT_EQ(Lines(kMoved), 1);
}

TEST_F(DifficultStorageTest, APolicyThatChangesTheClassEndsTheTrial) {
  Install(kTwoGroups);
  SetInNewClaims(kClassName, kLocalClass);
  Change(kToNetwork);
  EXPECT_EQ(Settle(), "ObjectRefused");
  EXPECT_THAT(message_, HasSubstr("asked for the class network, and got local"));
  EXPECT_EQ(Lines(kMoved), 1);
}

TEST_F(DifficultStorageTest, SpreadingKeepsAVolumeWhoseDataHasOutgrownTheSpec) {
  SetInNewClaims(kRequest, "8Gi");
  Install(R"({"shards": {"count": 2, "storage": {"size": "1Gi"}}, "proxy": {"replicas": 1}})", 1);
  Change(R"({"moveMembers": true})");
  for (int i = 0; i < 2; ++i) world_.AddNode();
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_EQ(Lines(kMoved), 0);
}

TEST_F(DifficultStorageTest, AMemberWhoseClassIsGoneTriesTheNewOne) {
  Install(kTwoGroups);
  world_.Delete(kube::kStorageClass, kLocalClass);
  for (const char* pod : {"my-shard-1-1", "my-shard-2-1"}) LoseVolume(pod);
  Ticks(5);
  EXPECT_THAT(Of("Ready", "/message"), HasSubstr("name another one"));
  Change(kToNetwork);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims(kClassName), Each("network"));
}

TEST_F(DifficultStorageTest, AFinalizerThatKeepsAClaimIsNamed) {
  Install(kTwoGroups);
  OnClaims([](const Json&, Json& claim) {
    if (kube::IsDeleting(claim)) claim["metadata"]["finalizers"] = {"example.com/snapshot"};
  });
  BeginTrial();
  Ticks(5);
  world_.now += std::chrono::minutes(11);
  Ticks(1);
  EXPECT_THAT(Of("Stalled", "/message"), HasSubstr("example.com/snapshot"));
  EXPECT_EQ(Lines(kMoved), 1);
}

TEST_F(DifficultStorageTest, ATrialThatMeetsAQuotaIsTakenBack) {
  Install(kTwoGroups);
  BeginTrial();
  world_.quota_is_full = true;
  EXPECT_EQ(Settle(), "QuotaExceeded");
  Change(R"({"moveMembers": null, "shards": {"storage": {"className": null}}})");
  Ticks(5);
  world_.quota_is_full = false;
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims(kClassName), Each("local"));
}

TEST_F(DifficultStorageTest, VolumesGrowAlthoughTheOperatorIsKilledAgainAndAgain) {
  Install(kTwoGroups, 3, kNetworkClass);
  Resize("20Gi");
  for (int i = 0; i < 12; ++i) {
    rig_.KillOperatorAfter(1);
    Ticks(1);
  }
  rig_.KillOperatorAfter(std::nullopt);
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims(kCapacity), Each("20Gi"));
  EXPECT_EQ(SizeInSet("my-shard-2"), "20Gi");
  EXPECT_EQ(Lines("the operator deletes Pod"), 0);
}

TEST_F(DifficultStorageTest, AClusterHibernatesDuringAFailedTrialAndWakesWithoutIt) {
  Install(kTwoGroups);
  BeginTrial();
  world_.Delete(kube::kStorageClass, kNetworkClass);
  Ticks(5);
  Change(R"({"hibernate": true})");
  EXPECT_EQ(Settle(), "Hibernated");
  Change(R"({"moveMembers": null, "shards": {"storage": {"className": null}}})");
  Ticks(2);
  Change(R"({"hibernate": false})");
  EXPECT_EQ(Settle(), "Healthy");
  EXPECT_THAT(OfClaims(kClassName), Each("local"));
}

}  // namespace
}  // namespace kdb::simulation
