// Which keys each policy evicts, in database 1 and in database 0.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/limits/limit_fixture_test.h"

namespace kdb::kv {
namespace {

using shard::Eviction;
using ::testing::AllOf;
using ::testing::Gt;
using ::testing::HasSubstr;
using ::testing::Lt;

class PolicyTest : public MoveTest, public ::testing::WithParamInterface<uint8_t> {
 protected:
  std::string Run(std::string_view line) { return a_.Run(CommandOp(line, GetParam())); }
  // Each key counts 100 bytes. `kind` is one letter.
  void Fill(char kind, int keys, std::string_view options = "") {
    for (int i = 100; i < 100 + keys; ++i) {
      ASSERT_EQ(Run(fmt::format("SET {}{} {}{}", kind, i, std::string(60, 'v'), options)),
                "+OK\r\n");
    }
  }
  int Count(char kind) { return std::stoi(Run(fmt::format("KEYS {}*", kind)).substr(1)); }
  LimitResult::Code Limit(uint64_t keys, Eviction eviction, bool confirmed = true) {
    return LogLimit(a_, {.database = GetParam(),
                         .max_bytes = 100 * keys,
                         .evicts = true,
                         .confirmed = confirmed,
                         .eviction = eviction});
  }
  // Returns the number of evicted keys.
  uint64_t Measure(uint64_t max_keys = 50, std::optional<std::string> oversized = {}) {
    Measurement measurement = MeasurementOf(a_, GetParam());
    measurement.eviction.max_keys = max_keys;
    measurement.eviction.oversized = std::move(oversized);
    return LogMeasurement(a_, measurement).evicted_keys;
  }
  void EvictAll() {
    for (int step = 0; step < 100 && Measure() > 0; ++step) {
    }
  }
};
INSTANTIATE_TEST_SUITE_P(Databases, PolicyTest, ::testing::Values(0, 1));

TEST_P(PolicyTest, EvictTakesRandomKeysWithAnExpiryBeforeTheOthers) {
  Fill('p', 100);
  Fill('s', 100, " EX 300");
  Fill('l', 100, " EX 86400");
  Limit(200, Eviction::kExpiringFirst);
  EvictAll();
  EXPECT_EQ(Count('p'), 100);
  EXPECT_THAT(Count('s'), AllOf(Gt(30), Lt(70)));
  EXPECT_EQ(Count('s') + Count('l'), 100);
  Limit(70, Eviction::kExpiringFirst);
  EvictAll();
  EXPECT_EQ(Count('p'), 70);
  EXPECT_EQ(Run("DBSIZE"), ":70\r\n");
}

TEST_P(PolicyTest, EvictAnyIgnoresExpiries) {
  Fill('p', 100);
  Fill('s', 100, " EX 300");
  Limit(100, Eviction::kAny);
  EvictAll();
  EXPECT_THAT(Count('s'), AllOf(Gt(30), Lt(70)));
  EXPECT_EQ(Run("DBSIZE"), ":100\r\n");
}

TEST_P(PolicyTest, ExpiredKeysGoFirst) {
  Fill('p', 50);
  Fill('e', 10, " PX 5");
  Limit(50, Eviction::kAny);
  a_.log.now_ms += 10;
  EXPECT_EQ(Measure(), 0);
  EXPECT_EQ(Count('p'), 50);
  EXPECT_EQ(Run("DBSIZE"), ":50\r\n");
}

TEST_P(PolicyTest, EvictVolatileFindsRareKeysAndThenIsFull) {
  Fill('p', 400);
  Fill('s', 2, " EX 300");
  Limit(10, Eviction::kOnlyExpiring);
  EXPECT_EQ(Measure(1) + Measure(1) + Measure(1), 2);
  EXPECT_EQ(Count('p'), 400);
  EXPECT_THAT(Run("SET k v"), HasSubstr("evicts only keys with an expiry"));
}

TEST_P(PolicyTest, AnOversizedKeyGoesAloneIfThePolicyAllowsIt) {
  Fill('s', 5, " EX 300");
  Run("SETRANGE big 9000 x");
  Limit(20, Eviction::kOnlyExpiring);
  EXPECT_EQ(Measure(1, "big"), 1);
  EXPECT_EQ(Count('b'), 1);
  Limit(20, Eviction::kExpiringFirst);
  EXPECT_EQ(Measure(50, "big"), 1);
  EXPECT_EQ(Count('s'), 4);
}

TEST_P(PolicyTest, OnlyAWiderPolicyNeedsAConfirmation) {
  EXPECT_EQ(Limit(20, Eviction::kExpiringFirst, /*confirmed=*/false), LimitResult::Code::kDone);
  Fill('p', 1);
  EXPECT_EQ(Limit(20, Eviction::kAny, false), LimitResult::Code::kHasKeys);
  EXPECT_EQ(Limit(20, Eviction::kOnlyExpiring, false), LimitResult::Code::kDone);
  EXPECT_EQ(Limit(20, Eviction::kExpiringFirst, false), LimitResult::Code::kHasKeys);
}

TEST_P(PolicyTest, ThePolicyOutlivesAFlushAndARestart) {
  Fill('p', 20);
  Limit(10, Eviction::kOnlyExpiring);
  Run("FLUSHALL");
  a_.replica.Reopen();
  EXPECT_EQ(Run("kdb.limit"), "*4\r\n:1000\r\n:3\r\n:0\r\n:0\r\n");
  Run("SETRANGE big 9000 x");
  EXPECT_EQ(Run("SET k v"), "frozen");
  LogLimit(a_, {.database = GetParam()});
  EXPECT_EQ(Run("SET k v"), "+OK\r\n");
}

TEST_P(PolicyTest, OtherDatabasesKeepTheirKeys) {
  for (const uint8_t database : {0, 1, 2}) a_.Run(CommandOp("SET kept v EX 300", database));
  Fill('p', 20);
  Limit(1, Eviction::kAny);
  EvictAll();
  for (const uint8_t database : {0, 1, 2}) {
    if (database == GetParam()) continue;
    EXPECT_EQ(a_.Run(CommandOp("DBSIZE", database)), ":1\r\n");
  }
}

TEST_F(MoveTest, TheLimitOfDatabase0NeedsAllSlots) {
  a_.Run("SETRANGE s 9000 x");
  LogLimit(a_, {.database = 0, .max_bytes = 1000, .used_bytes = 9000});
  EXPECT_THAT(a_.Run("SET s v"), HasSubstr("OOM database 0"));
  EXPECT_THAT(a_.Run("SET s v"), HasSubstr("with --maxmemory or --database-limit"));
  move_.RunAll();
  EXPECT_EQ(a_.Run("SET s v"), "+OK\r\n");
  EXPECT_EQ(LogMeasurement(a_, MeasurementOf(a_, 0)).code, LimitResult::Code::kNotServed);
}

TEST_F(MoveTest, AFlushKeepsALimitOfDatabase0ThatIsNotInForce) {
  LogLimit(a_, {.database = 0, .max_bytes = 1000});
  move_.RunAll();
  // The flush deletes only the ranges of slots that have keys.
  for (int i = 0; i < 200; ++i) a_.Run(fmt::format("SET k{} v", i));
  EXPECT_EQ(a_.Run("FLUSHDB"), "+OK\r\n");
  EXPECT_EQ(RecordOfDatabase(a_, 0).limit.max_bytes, 1000U);
}

}  // namespace
}  // namespace kdb::kv
