#include <gmock/gmock.h>

#include <algorithm>
#include <string>

#include "operator/controller/rescue/rescue_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class SharingTest : public RescueFixture {
 protected:
  static constexpr char kAuto[] =
      R"({"shards": {"count": 2, "balance": "Auto", "balanceLeaders": false}})";
  static constexpr uint64_t kGi = uint64_t{1} << 30;

  SharingTest() { servers_.balancer.set_state(metapb::BalanceStatus::BALANCED); }
  void Change(const std::string& spec) {
    PatchSpec(spec);
    Rounds(3);
  }
  // Makes database 2 the only entry of spec.databases.
  void Declare(const Json& size, const char* when_full, const char* confirm = "") {
    const Json entry{
        {"number", 2}, {"maxSize", size}, {"whenFull", when_full}, {"confirm", confirm}};
    Change(Json{{"databases", Json::array({entry})}}.dump());
  }
  void Fill(uint64_t bytes) {
    second_.set_keys(10);
    second_.set_used_bytes(bytes);
  }
  bool Balances() const { return servers_.catalog.balance().on(); }
  void AddMove(uint64_t index) {
    auto& move = *servers_.catalog.mutable_balance()->add_moves();
    move.set_index(index);
    move.set_from(1);
    move.set_to(2);
    move.set_slots(3);
    move.set_reason("group 1 has most of the load");
  }

  limitspb::Database& second_ = servers_.sharing.Get(2);
};

TEST_F(SharingTest, SizesWorkAsPeopleTypeThemAndRestartNoPod) {
  Start();
  const auto pods = PodUids();
  Declare("5G", "Refuse");
  EXPECT_EQ(second_.max_bytes(), 5'000'000'000U);
  Declare("500mb", "Refuse");
  EXPECT_EQ(second_.max_bytes(), 500U << 20);
  Declare(2'000'000, "Refuse");
  EXPECT_EQ(second_.max_bytes(), 2'000'000U);
  EXPECT_FALSE(second_.evicts());
  Declare("5Gi", "Evict");
  EXPECT_EQ(second_.max_bytes(), 5 * kGi);
  EXPECT_TRUE(second_.evicts());
  EXPECT_EQ(Condition("DatabasesLimited"), "True Applied");
  EXPECT_EQ(servers_.calls.size(), 4U);
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(SharingTest, StoredKeysBecomeACacheOnlyWithAConfirmationOfThatLimit) {
  Start();
  Fill(kGi);
  Declare("5Gi", "Evict", "yes");
  EXPECT_FALSE(second_.evicts());
  EXPECT_EQ(Condition("DatabasesLimited"), "False ConfirmationNeeded");
  EXPECT_THAT(Message("DatabasesLimited"), HasSubstr("`confirm: db2-Evict-5Gi`"));
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(Events(), ElementsAre("Warning ConfirmationNeeded"));
  Declare("5Gi", "Evict", "db2-Evict-5Gi");
  EXPECT_TRUE(second_.evicts());
  Declare("5Mi", "Evict", "db2-Evict-5Gi");
  EXPECT_EQ(second_.max_bytes(), 5 * kGi);
  EXPECT_THAT(Message("DatabasesLimited"), HasSubstr("more than 5Mi, so it would evict keys"));
}

TEST_F(SharingTest, OnlyAWiderPolicyNeedsAConfirmation) {
  Start();
  Declare("5Gi", "Evict");
  Fill(kGi);
  Declare("5Gi", "EvictVolatile");
  EXPECT_EQ(second_.eviction(), limitspb::ONLY_EXPIRING);
  Declare("5Gi", "EvictAny");
  EXPECT_EQ(second_.eviction(), limitspb::ONLY_EXPIRING);
  EXPECT_THAT(Message("DatabasesLimited"), HasSubstr("`confirm: db2-EvictAny-5Gi`"));
  Declare("5Gi", "EvictAny", "db2-EvictAny-5Gi");
  EXPECT_EQ(second_.eviction(), limitspb::ANY);
}

TEST_F(SharingTest, AConfirmationCopiedFromAnotherDatabaseDoesNotCount) {
  Start();
  Fill(kGi);
  Declare("5Gi", "Evict", "db1-Evict-5Gi");
  EXPECT_FALSE(second_.evicts());
  EXPECT_EQ(Condition("DatabasesLimited"), "False ConfirmationNeeded");
}

TEST_F(SharingTest, AQueueThatDrainsStillNeedsTheConfirmation) {
  Start();
  Fill(kGi);
  Declare("5Gi", "Evict");
  second_.set_keys(0);
  Change(R"({"paused": true})");
  Restart();
  Change(R"({"paused": false})");
  EXPECT_FALSE(second_.evicts());
  EXPECT_EQ(Condition("DatabasesLimited"), "False ConfirmationNeeded");
  EXPECT_THAT(servers_.calls, ElementsAre("limit 2"));
}

TEST_F(SharingTest, RefuseStopsEvictionsEvenIfItsSizeIsRefused) {
  Start();
  Declare("5Gi", "Evict");
  Fill(4 * kGi);
  Declare("1Gi", "Refuse");
  EXPECT_EQ(Condition("DatabasesLimited"), "False ConfirmationNeeded");
  EXPECT_FALSE(second_.evicts());
  EXPECT_EQ(second_.max_bytes(), 5 * kGi);
}

TEST_F(SharingTest, ABadSizeIsNamedAndHoldsUpNoOtherDatabase) {
  Start();
  Declare("5Gi", "Refuse");
  for (const char* size : {"much", "0", "5k"}) {
    Declare(size, "Refuse");
    EXPECT_EQ(Condition("DatabasesLimited"), "False LimitInvalid") << size;
    EXPECT_THAT(Message("DatabasesLimited"), HasSubstr("database 2: "));
    EXPECT_EQ(second_.max_bytes(), 5 * kGi);
  }
  Change(R"({"databases": [{"number": 2, "maxSize": "5k"}, {"number": 3, "maxSize": "1Gi"}]})");
  EXPECT_EQ(servers_.sharing.Get(3).max_bytes(), kGi);
}

TEST_F(SharingTest, ARemovedEntryLosesItsLimitAndThoseOfKdbctlStay) {
  Start();
  servers_.sharing.Get(3).set_max_bytes(kGi);
  Declare("5Gi", "Evict");
  servers_.limit_calls = absl::UnavailableError("no answer");
  Change(R"({"databases": null})");
  EXPECT_EQ(Condition("DatabasesLimited"), "Unknown SettingLimits");
  servers_.limit_calls = absl::OkStatus();
  Restart();
  Rounds(1);
  EXPECT_EQ(second_.max_bytes(), 0U);
  EXPECT_FALSE(second_.evicts());
  EXPECT_EQ(servers_.sharing.Get(3).max_bytes(), kGi);
  EXPECT_EQ(Condition("DatabasesLimited"), "none");
}

TEST_F(SharingTest, QuotasAndTheBalancerWaitForTheFloor) {
  servers_.StartBelowFloor();
  Start(kTwoGroups);
  Change(kAuto);
  Declare("5Gi", "Evict");
  EXPECT_EQ(Condition("DatabasesLimited"), "False UpgradeNeeded");
  EXPECT_EQ(Condition("Balanced"), "False UpgradeNeeded");
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  Change(R"({"databases": null, "shards": {"balance": null}})");
  EXPECT_EQ(Condition("DatabasesLimited"), "none");
  EXPECT_EQ(Condition("Balanced"), "none");
}

TEST_F(SharingTest, RemovingAutoStopsBalancingAndThenKdbctlDecides) {
  Start(kTwoGroups);
  const auto pods = PodUids();
  EXPECT_FALSE(Balances());
  Change(kAuto);
  EXPECT_EQ(Condition("Balanced"), "True Even");
  EXPECT_TRUE(Balances());
  Change(R"({"shards": {"balance": null}})");
  EXPECT_FALSE(Balances());
  servers_.catalog.mutable_balance()->set_on(true);
  Rounds(2);
  EXPECT_TRUE(Balances());
  Change(R"({"shards": {"balance": "Manual"}})");
  EXPECT_FALSE(Balances());
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(SharingTest, BalancingPausesFromTheFirstPassOfARollToItsEnd) {
  Start(kAuto);
  servers_.sharing.pause_reason.clear();
  PatchSpec(kNewSettings);
  Pass();
  EXPECT_EQ(servers_.sharing.pause_reason, "pods are restarting");
  Converge();
  servers_.sharing.pause_reason.clear();
  Rounds(1);
  EXPECT_EQ(servers_.sharing.pause_reason, "");
}

TEST_F(SharingTest, BalancingPausesInAnOutageAndItsRescue) {
  Begin(kAuto);
  LoseTwoVolumes(2);
  EXPECT_EQ(servers_.sharing.pause_reason, "a group has no majority");
  AcceptAndRunJob();
  JoinTarget(3);
  Abandon(2, 3);
  Pass();
  EXPECT_EQ(servers_.sharing.pause_reason, "a quorum-loss recovery is under way");
}

TEST_F(SharingTest, NothingIsSetDuringARestore) {
  CreateCluster(WithStore("restore"));
  Change(kAuto);
  StartJobPod("my-restore");
  Declare("5Gi", "Evict");
  ASSERT_EQ(Condition("Ready"), "False Restoring");
  EXPECT_EQ(Condition("Balanced"), "Unknown WaitingForPods");
  EXPECT_EQ(Condition("DatabasesLimited"), "Unknown WaitingForPods");
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(SharingTest, EachMoveHasOneEventWithItsReason) {
  Start(kAuto);
  AddMove(40);
  AddMove(50);
  Rounds(2);
  EXPECT_EQ(Get(kube::kEvent, api_.NamesOf(kube::kEvent).back())["message"],
            "moving 3 slots from group 1 to group 2: group 1 has most of the load");
  servers_.meta_leader = absl::UnavailableError("no leader");
  Restart();
  Rounds(2);
  servers_.meta_leader = absl::OkStatus();
  AddMove(60);
  Rounds(2);
  EXPECT_EQ(std::ranges::count(Events(), "Normal BalancingSlots"), 3);
}

TEST_F(SharingTest, ASlotThatIsTooHeavyIsNamed) {
  Start(kAuto);
  servers_.balancer.set_state(metapb::BalanceStatus::SLOT_TOO_HEAVY);
  servers_.balancer.set_text("slot 128 (database 2) is too heavy");
  Rounds(2);
  EXPECT_EQ(Condition("Balanced"), "False SlotTooHeavy");
  EXPECT_THAT(Message("Balanced"), HasSubstr("slot 128"));
  EXPECT_THAT(Events(), Contains("Warning SlotTooHeavy"));
}

TEST_F(SharingTest, AScaleInGoesByTheBytesOfMetasPlan) {
  Found(3);
  servers_.SetUsage(1, 400, 1000);
  servers_.SetUsage(2, 400, 1000);
  servers_.SetUsage(3, 500, 1000);  // two halves would fit, but it is one database
  servers_.plan.set_measured(true);
  auto& group = *servers_.plan.add_groups();
  group.set_gid(2);
  group.mutable_before()->set_bytes(400);
  group.mutable_after()->set_bytes(900);
  SetCount(2);
  Rounds(2);
  EXPECT_EQ(Condition("Progressing"), "True NoRoom");
  EXPECT_THAT(Message("Progressing"), HasSubstr("group 2 to 90 %"));
  servers_.SetUsage(1, 400, 500);  // it gets nothing
  servers_.SetUsage(2, 400, 2000);
  Converge();
  EXPECT_EQ(SlotsByGroup().size(), 2U);
}

TEST_F(SharingTest, AScaleOutMayEndWithOneSlotInAGroup) {
  Found(1);
  SetCount(2);
  Rounds(6);
  ASSERT_TRUE(servers_.catalog.plan_due());
  meta_.Give(2, {128});
  servers_.catalog.set_plan_due(false);
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1023}, {2, 1}}));
}

}  // namespace
}  // namespace kdb::controller
