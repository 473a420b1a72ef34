#include "pkg/kv/limits/database_meter.h"

#include <gtest/gtest.h>

#include "pkg/kv/limits/limit_fixture_test.h"

namespace kdb::kv {
namespace {

class DatabaseMeterTest : public LimitedTest {
 protected:
  uint64_t Advance(uint64_t budget_bytes = UINT64_MAX) {
    EXPECT_TRUE(meter_.Advance(a_.replica.engine().NewSnapshot(), budget_bytes).ok());
    EXPECT_TRUE(meter_.Count(budget_bytes).ok());
    return meter_.bytes();
  }
  uint64_t Confirm() {
    Advance();
    EXPECT_TRUE(meter_.Confirm(UINT64_MAX).ok());
    return meter_.bytes();
  }
  // One job in 1,000 is large.
  void PushJobs(int jobs) {
    Eval(
        fmt::format("for i = {}, {} do redis.call('lpush', 'q', ('v'):rep(i % 1000 == 500 and "
                    "1000000 or 1500)) end",
                    jobs_ + 1, jobs_ + jobs));
    jobs_ += jobs;
  }

  int jobs_ = 0;
  DatabaseMeter meter_{1, a_.replica.state().changed_keys()};
};

TEST_F(DatabaseMeterTest, CountsLargeValuesBeforeCompression) {
  Run("SETRANGE a 49151 x");
  EXPECT_EQ(Advance(), 49'152 + 34);
  Run("SETRANGE b 999999 x");
  Run("APPEND b x");
  Run("DEL a");
  EXPECT_EQ(Advance(), 1'000'001 + 34);
  EXPECT_EQ(meter_.KeyAbove(1'000'000), "b");
  Run("FLUSHDB");
  EXPECT_EQ(Advance(), 0);
  EXPECT_EQ(meter_.KeyAbove(0), std::nullopt);
}

TEST_F(DatabaseMeterTest, FollowsOneHugeListAmongManySmallKeys) {
  Eval("for i = 100000, 199999 do redis.call('set', i, 'value!') end");
  Eval("for i = 1, 50000 do redis.call('rpush', 'q', ('v'):rep(200)) end");
  EXPECT_NEAR(Advance(), 15'000'000, 500'000);
  Run("LTRIM q 25000 -1");
  EXPECT_NEAR(Advance(), 10'000'000, 300'000);
  Run("LPOP q 25000");
  EXPECT_EQ(Advance(), 5'000'000);
}

TEST_F(DatabaseMeterTest, ARareLargeElementCountsOnce) {
  Eval("for i = 1, 5000 do redis.call('rpush', 'q', ('v'):rep(i == 1234 and 500000 or 100)) end");
  EXPECT_NEAR(Advance(), 1'000'000, 50'000);
}

TEST_F(DatabaseMeterTest, ASampleThatMisleadsIsNeverBelieved) {
  constexpr double kTrueBytes = 20'000 * 1500 + 20 * 1'000'000;
  for (int part = 0; part < 20; ++part) PushJobs(1000);
  LogLimit(a_, {.database = 1, .max_bytes = 16 << 20});
  EXPECT_EQ(Advance(), 1 << 20);
  EXPECT_TRUE(meter_.doubts());
  EXPECT_NEAR(Confirm(), kTrueBytes, kTrueBytes / 20);
  EXPECT_LT(MeasurementOf(a_).used_bytes, 0.7 * kTrueBytes)
      << "the sample must miss the large jobs";
  for (int turn = 0; turn < 30; ++turn) {
    PushJobs(37);
    Run("RPOP q 37");
    EXPECT_NEAR(turn % 10 == 0 ? Confirm() : Advance(), kTrueBytes, kTrueBytes / 20);
  }
  Run("DEL q");
  EXPECT_EQ(Advance(), 0);
}

TEST_F(DatabaseMeterTest, ASampleThatIsTwentyTimesTooLargeNeverCounts) {
  PushJobs(400);
  const std::shared_ptr<const storage::Snapshot> snapshot = a_.replica.engine().NewSnapshot();
  exec::KeySize sample = exec::KeySizer(*snapshot, 1).SizeOf("q").value();
  sample.bytes *= 20;
  LargeCollections large(1, /*threshold=*/1 << 20);
  EXPECT_EQ(large.Note("q", sample), 1 << 20);
  EXPECT_NEAR(large.Read(snapshot, UINT64_MAX).value().value().bytes, 600'000, 20'000);
  EXPECT_NEAR(large.Note("q", sample), 600'000, 20'000);
}

TEST_F(DatabaseMeterTest, SmallElementsAreNotScaledLikeTheLargeOnesBeforeThem) {
  LogLimit(a_, {.database = 1, .max_bytes = 16 << 20});
  Eval("for i = 1, 100 do redis.call('rpush', 'q', ('v'):rep(20000)) end");
  EXPECT_NEAR(Confirm(), 2'000'000, 20'000);
  Eval("for i = 1, 10000 do redis.call('rpush', 'q', 'v') end");
  EXPECT_NEAR(Advance(), 2'000'000, 200'000);
}

TEST_F(DatabaseMeterTest, ARereadFindsElementsThatHaveGrown) {
  LogLimit(a_, {.database = 1, .max_bytes = 1 << 20});
  Eval("for i = 1, 2000 do redis.call('hset', 'h', i, ('v'):rep(100)) end");
  const uint64_t before = Confirm();
  Eval("for i = 1, 2000 do redis.call('hset', 'h', i, ('v'):rep(600)) end");
  EXPECT_NEAR(Confirm(), before + 1'000'000, 50'000);
}

TEST_F(DatabaseMeterTest, Database0IsCountedAcrossItsSlots) {
  DatabaseMeter meter(0, a_.replica.state().changed_keys());
  auto write = [this](int key) { a_.Run(fmt::format("SET k{} {}", key, std::string(60, 'v'))); };
  for (int key = 100; key < 200; ++key) write(key);
  Fill(5);
  for (int key = 200; key < 300; ++key) {
    write(key);
    ASSERT_TRUE(meter.Advance(a_.replica.engine().NewSnapshot(), UINT64_MAX).ok());
    ASSERT_TRUE(meter.Count(1000).ok());
  }
  EXPECT_FALSE(meter.counting());
  EXPECT_EQ(meter.bytes(), 20'000);
}

TEST_F(DatabaseMeterTest, ChangesDuringTheCountLeaveNoError) {
  Fill(200);
  Random random(1);
  for (int i = 0; i < 400; ++i) {
    const std::string key = fmt::format("k{}", 90 + random.Uniform(220));
    const std::string value(1 + random.Uniform(6000), 'v');
    const std::string lines[] = {"DEL " + key, fmt::format("SET {} {}", key, value),
                                 fmt::format("RPUSH l{} {}", i % 3, value),
                                 fmt::format("RENAME {} k{}", key, i)};
    Run(lines[random.Uniform(std::size(lines))]);
    if (random.OneIn(2)) Advance(3000);
  }
  Advance();  // ends the comparison under way
  EXPECT_EQ(Advance(), MeasurementOf(a_).used_bytes);
}

TEST_F(DatabaseMeterTest, ComparesManyChangesInStepsAtOneSnapshot) {
  Advance();
  Fill(3);
  Advance(1);
  Run("DEL k100 k102");
  Advance(1);
  EXPECT_FALSE(meter_.ready());
  EXPECT_EQ(Advance(1), 300);
  EXPECT_TRUE(meter_.ready());
  EXPECT_EQ(meter_.record().keys, 3);
  EXPECT_EQ(Advance(), 100);
}

TEST_F(DatabaseMeterTest, GoesOnFromTheRecordUntilItHasCounted) {
  Fill(200);
  LogLimit(a_, {.database = 1, .max_bytes = 1 << 20, .used_bytes = 19'000});
  EXPECT_EQ(Advance(1), 19'000);
  Run("DEL k250");
  EXPECT_EQ(Advance(1), 18'900);
  EXPECT_EQ(Advance(), 19'900);
}

TEST_F(DatabaseMeterTest, AChangeCountsWhenASnapshotHasIt) {
  Advance();
  a_.replica.engine().before_write = [this] { EXPECT_EQ(Advance(), 0); };
  Fill(1);
  EXPECT_EQ(Advance(), 100);
}

TEST_F(DatabaseMeterTest, HoldsNoSnapshotBetweenChanges) {
  Fill(3);
  Advance();
  const std::shared_ptr<const storage::Snapshot> snapshot = a_.replica.engine().NewSnapshot();
  ASSERT_TRUE(meter_.Advance(snapshot, UINT64_MAX).ok());
  EXPECT_EQ(snapshot.use_count(), 1);
  Run("DEL k100");
  Run("DEL k101");
  EXPECT_EQ(Advance(), 100);
}

TEST_F(DatabaseMeterTest, CountsAgainWhenChangesWereDropped) {
  Advance();
  Fill(3);
  a_.replica.state().changed_keys().Forget(1);
  EXPECT_EQ(Advance(), 300);
}

TEST_F(DatabaseMeterTest, TheChangesAreBounded) {
  storage::Overlay overlay(a_.replica.engine());
  std::string key;
  exec::HeadKey({kSlot, 1}, std::string(600, 'k'), &key);
  overlay.Put(key, "");
  ChangedKeys changes(1000);
  changes.Follow(1);
  changes.Note(overlay, 1, a_.replica.engine());
  EXPECT_EQ(changes.Take(1, 1).value().size(), 1);
  for (const uint64_t index : {2, 3}) changes.Note(overlay, index, a_.replica.engine());
  EXPECT_EQ(changes.Take(1, 3), std::nullopt);
}

TEST_F(DatabaseMeterTest, ALargeDatabaseIsEstimatedByASample) {
  Fill(800);
  const SizeEstimate size = EstimateDatabase(a_.replica.engine(), 1, 10'000).value();
  EXPECT_LT(size.at_least, 10'000);
  EXPECT_EQ(size.likely, 80'000);
}

}  // namespace
}  // namespace kdb::kv
