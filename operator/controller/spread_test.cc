// Tests spec.shards.spread.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/scaling_fixture_test.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/only_databases.h"

namespace kdb::controller {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class SpreadFieldTest : public ScalingFixture {
 protected:
  void Begin(int count = 1) {
    CreateCluster(fmt::format(
        R"({{"shards": {{"count": {}, "spread": "Databases", "balanceLeaders": false}}}})", count));
    for (uint64_t gid = 1; gid <= 3; ++gid) {
      servers_.usage[gid].set_gid(gid);
      servers_.usage[gid].mutable_weight();
    }
    Converge();
    servers_.calls.clear();
  }
  void Fill(uint32_t number) {
    metapb::DatabaseWeight& database = *servers_.usage[1].mutable_weight()->add_databases();
    database.set_database(number);
    database.mutable_weight()->set_keys(1);
  }
  // Groups 2 and 3 have one database each. Group 2 has no room for half of database 0.
  void BeginWithLargeDatabase0() {
    Begin();
    Fill(1);
    Fill(2);
    SetCount(3);
    Converge();
    servers_.SetUsage(1, 7000, 10'000);
    for (const uint64_t gid : {2, 3}) servers_.SetUsage(gid, 10, 1000);
  }
};

TEST_F(SpreadFieldTest, NewGroupsTakeOnlyTheDatabasesWithKeysAndThePinsComeFirst) {
  Begin();
  Fill(1);
  Fill(15);
  SetCount(3);
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1022}, {2, 1}, {3, 1}}));
  const auto call = [&](const char* name) { return std::ranges::find(servers_.calls, name); };
  EXPECT_TRUE(call("balance") < call("groups 1,2,3"));
}

TEST_F(SpreadFieldTest, AnEmptyGroupRestsUntilADatabaseGetsKeys) {
  Begin(2);
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1024}, {2, 0}}));
  Rounds(5);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  Fill(3);
  Converge();
  EXPECT_EQ(shard::LayoutOf(servers_.catalog.slots())[192], 2U);
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1023}, {2, 1}}));
}

TEST_F(SpreadFieldTest, TheFirstPlanWaitsForTheReportOfTheDatabases) {
  Begin();
  servers_.usage[1].clear_weight();
  SetCount(2);
  Rounds(8);
  EXPECT_THAT(Message("Progressing"), HasSubstr("which databases have keys"));
  EXPECT_THAT(servers_.catalog.wanted(), IsEmpty());
}

TEST_F(SpreadFieldTest, AScaleInWithoutWeightsNeedsRoomOnlyForTheSlotsWithoutPins) {
  BeginWithLargeDatabase0();
  SetCount(2);
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1022}, {2, 2}}));
}

TEST_F(SpreadFieldTest, AScaleInThatRemovesThePinsNeedsRoomForDatabase0) {
  BeginWithLargeDatabase0();
  PatchSpec(R"({"shards": {"spread": "All", "count": 2}})");
  Rounds(2);
  EXPECT_EQ(Condition("Progressing"), "True NoRoom");
}

TEST_F(SpreadFieldTest, ManyAtomicCommandsCauseNoWarning) {
  Begin();
  servers_.cross_slot.set_many_atomic(true);
  Fill(1);
  SetCount(2);
  Converge();
  EXPECT_THAT(Events(), ElementsAre("Normal ScalingOut", "Normal Scaled"));
}

TEST_F(SpreadFieldTest, ADatabase0ThatIsSplitAlreadyCausesOneWarning) {
  Begin(2);
  PatchSpec(R"({"shards": {"spread": "All", "count": 3}})");
  Converge();
  PatchSpec(R"({"shards": {"spread": "Databases"}})");
  Rounds(5);
  EXPECT_THAT(Events(), ::testing::Contains("Warning Database0Split").Times(1));
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 342}, {2, 341}, {3, 341}}));
}

TEST_F(SpreadFieldTest, ThePinsOutliveTheFieldUntilItSaysAll) {
  Begin(2);
  PatchSpec(R"({"shards": {"spread": null, "count": 3}})");
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 1024}, {2, 0}, {3, 0}}));
  PatchSpec(R"({"shards": {"spread": "All", "count": 2}})");
  Converge();
  EXPECT_EQ(SlotsByGroup(), (Shares{{1, 512}, {2, 512}}));
  EXPECT_FALSE(shard::IsDatabase0Pinned(servers_.catalog));
}

}  // namespace
}  // namespace kdb::controller
