#include "pkg/kv/load/load_meter.h"

#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

// Every op takes `step` of processor time.
class TickingCpuClock final : public Clock {
 public:
  Duration Monotonic() const override { return {}; }
  int64_t WallMillis() const override { return 0; }
  Duration ThreadCpu() const override { return used_ += step; }

  Duration step{600};

 private:
  mutable Duration used_{};
};

TEST(LoadMeterTest, ChargesWritesAndReadsToTheirPartitions) {
  const TickingCpuClock clock;
  LoadMeter meter(clock);
  Replica measured({.local = {.load = &meter}}), plain;
  LogBuilder log;
  log.OwnAll();
  log.RaiseLevel();
  const uint64_t session = log.Add(EntryKind::kOpenSession);
  log.Batch({session, 1, 0}, {CommandOp("MSET a 1 b 2"), CommandOp("SET a 1", 2)});
  measured.CatchUp(log.log());
  ASSERT_TRUE(measured.state()
                  .Read(EncodedBatch({}, {CommandOp("GET a")}), 2, [] { return kNoon; }, {})
                  .ok());
  const PartitionTimes times = meter.Take();
  EXPECT_EQ(times[shard::SlotOf("a")].count(), 900);
  EXPECT_EQ(times[shard::SlotOf("b")].count(), 300);
  EXPECT_EQ(times[storage::PartitionAt(128, 2)].count(), 600);
  EXPECT_EQ(times[128].count(), 0);
  EXPECT_TRUE(meter.Take() == PartitionTimes());
  plain.CatchUp(log.log());
  EXPECT_EQ(measured.Digest(), plain.Digest());
}

TEST(LoadMeterTest, OneSlowSampleStandsForASecondAtMost) {
  TickingCpuClock clock;
  LoadMeter meter(clock);
  OpTimer timer(&meter);
  for (int i = 0; i < 100'000; ++i) timer.Start();
  clock.step = std::chrono::milliseconds(50);
  const wire::Op op = CommandOp("GET a");
  for (int i = 0; i < 2000; ++i) {
    timer.Start();
    timer.Stop(op);
  }
  // About 8 of them are in the sample, each for 256 others.
  EXPECT_NEAR(Seconds(meter.Take()[shard::SlotOf("a")]), 10, 9);
}

TEST(LoadMeterTest, LeavesOutTheOpsOfMoves) {
  const TickingCpuClock clock;
  LoadMeter meter(clock);
  wire::Op op = CommandOp("GET a");
  op.commands[0][0] = "kdb.import";
  OpTimer timer(&meter);
  timer.Start();
  timer.Stop(op);
  EXPECT_TRUE(meter.Take() == PartitionTimes());
}

}  // namespace
}  // namespace kdb::kv
