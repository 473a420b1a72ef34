#include "pkg/server/weights/weigher.h"

#include <gtest/gtest.h>

#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::server {
namespace {

class WeigherTest : public ::testing::Test {
 protected:
  WeigherTest() { holdings_.owned.set(); }

  const metapb::GroupWeight& Report() {
    report_.Clear();
    report_.set_term(term_);
    weigher_.Fill(holdings_, replaying_, report_);
    return report_.weight();
  }
  // Keeps the slot busy for a tenth of each second, and reports after each.
  const metapb::GroupWeight& Work(shard::Slot slot, int seconds) {
    wire::Op op;
    op.slots = {slot};
    for (int i = 0; i < seconds; ++i) {
      kv::OpTimer timer(&meter_);
      timer.Start();
      loop_.RunFor(std::chrono::milliseconds(100));
      timer.Stop(op);
      loop_.RunFor(std::chrono::milliseconds(900));
      Report();
    }
    return report_.weight();
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  kv::LoadMeter meter_{clock_};
  obs::Registry metrics_;
  Weigher weigher_{clock_, meter_, metrics_};
  kv::Holdings holdings_;
  metapb::ReportRequest report_;
  uint64_t term_ = 1;
  bool replaying_ = false;
};

TEST_F(WeigherTest, ListsTheHeaviestByBytesOrLoadAndSumsTheRest) {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    holdings_.keys[slot] = 1;
    holdings_.bytes[slot] = 10;
  }
  holdings_.keys[storage::PartitionAt(128, 2)] = 5;
  holdings_.bytes[storage::PartitionAt(128, 2)] = 5000;
  Report();
  const metapb::GroupWeight& group = Work(9, 1);
  ASSERT_EQ(group.heavy_size(), 32);
  EXPECT_EQ(group.heavy(0).slot(), 9U);
  EXPECT_EQ(group.heavy(1).ShortDebugString(), "slot: 128 weight { keys: 6 bytes: 5010 }");
  EXPECT_EQ(group.rest().ShortDebugString(), "keys: 992 bytes: 9920");
  EXPECT_EQ(group.total().bytes(), 15'240U);
  ASSERT_EQ(group.databases_size(), 2);
  EXPECT_EQ(group.databases(1).ShortDebugString(), "database: 2 weight { keys: 5 bytes: 5000 }");
  const obs::Gauge& keys = metrics_.AddGauge("kdb_database_keys", "", {{"database", "2"}});
  EXPECT_EQ(keys.Value(), 5);
  weigher_.StopLeading();
  EXPECT_EQ(keys.Value(), 0);
}

TEST_F(WeigherTest, AReplayOfTheLogIsNoLoad) {
  replaying_ = true;
  Report();
  EXPECT_EQ(Work(9, 2).total().load_us(), 0U);
  replaying_ = false;
  EXPECT_EQ(Work(9, 1).total().load_us(), 0U);
  EXPECT_GT(Work(9, 1).total().load_us(), 0U);
}

TEST_F(WeigherTest, SlotsThatLeftOrHaveNoKeysWeighNothing) {
  holdings_.bytes[1] = holdings_.bytes[2] = 1000;
  holdings_.keys[2] = 1;
  EXPECT_EQ(Work(2, 3).total().bytes(), 1000U);
  holdings_.owned.reset(2);
  EXPECT_EQ(Report().total().ShortDebugString(), "");
  EXPECT_EQ(report_.weight().slots(), 1023U);
}

TEST_F(WeigherTest, ANewLeaderHasTheRateWithinSecondsAndNeverOverstatesIt) {
  Work(1, 20);
  ++term_;
  EXPECT_EQ(Work(1, 1).total().load_us(), 0U);
  EXPECT_LT(Work(1, 1).total().load_us(), 100'000U);
  EXPECT_EQ(Work(1, 3).total().load_us(), 100'000U);
  EXPECT_EQ(report_.weight().measured_ms(), 4000U);
}

TEST_F(WeigherTest, ASlotThatArrivesHasItsRateWithinSecondsAndOldLoadFades) {
  holdings_.owned.reset(2);
  Work(1, 60);
  holdings_.owned.set(2);
  EXPECT_EQ(Work(2, 4).heavy(0).ShortDebugString(), "slot: 2 weight { load_us: 100000 }");
  EXPECT_EQ(report_.weight().settled_ms(), 3000U);
  EXPECT_LT(Work(2, 90).heavy(1).weight().load_us(), 5000U);
}

TEST_F(WeigherTest, CountsOnlyTheKeysThatExpireWhileThisServerLeads) {
  for (const uint64_t inherited : {100U, 200U}) {
    holdings_.expired_keys = inherited;
    Report();
    holdings_.expired_keys += 3;
    Report();
    Report();
    weigher_.StopLeading();
  }
  EXPECT_EQ(metrics_.AddCounter("kdb_shard_expired_keys_total", "").Value(), 6);
}

TEST_F(WeigherTest, SendsTheStatsOfUsedSlotsEveryFiveSeconds) {
  Report();
  EXPECT_TRUE(report_.has_slot_stats());
  Work(1, 4);
  EXPECT_FALSE(report_.has_slot_stats());
  Work(1, 1);
  EXPECT_EQ(report_.slot_stats().ShortDebugString(), "slots { slot: 1 cpu_us: 500000 }");
}

}  // namespace
}  // namespace kdb::server
