#include "pkg/kv/load/holdings.h"

#include <gtest/gtest.h>

#include "pkg/kv/limits/limit_entries.h"
#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

TEST(HoldingsTest, SplitsASlotBetweenItsTwoDatabases) {
  std::string key = "0";
  for (int i = 1; shard::SlotOf(key) != 128; ++i) key = std::to_string(i);
  const std::string set = "SET " + key + " " + std::string(1000, 'v');
  LogBuilder log;
  log.Own({128});
  log.RaiseLevel();
  const uint64_t session = log.Add(EntryKind::kOpenSession);
  log.Batch({session, 1, 0}, {CommandOp(set), CommandOp("MSET a 1 b 2", 2)});
  Replica replica;
  replica.CatchUp(log.log());
  const Holdings holdings = HoldingsOf(replica.state()).value();
  EXPECT_EQ(holdings.owned.count(), 1U);
  EXPECT_EQ(holdings.keys[128], 1U);
  EXPECT_EQ(holdings.keys[storage::PartitionAt(128, 2)], 2U);
  EXPECT_NEAR(holdings.bytes[128], 1050, 50);
  EXPECT_NEAR(holdings.bytes[storage::PartitionAt(128, 2)], 50, 40);
}

TEST(HoldingsTest, CapsALimitedDatabaseAtItsMeasuredSize) {
  const std::string set = "SET k " + std::string(1000, 'v');
  LogBuilder log;
  log.OwnAll();
  log.RaiseLevel();
  const uint64_t session = log.Add(EntryKind::kOpenSession);
  log.Batch({session, 1, 0}, {CommandOp(set, 1), CommandOp(set, 2)});
  log.Add(EntryKind::kSetLimit,
          EncodeLimitChange({.database = 1, .max_bytes = 1 << 20, .used_bytes = 300}));
  log.Add(EntryKind::kSetLimit,
          EncodeLimitChange({.database = 2, .max_bytes = 1 << 20, .used_bytes = 9000}));
  Replica replica;
  replica.CatchUp(log.log());
  const Holdings holdings = HoldingsOf(replica.state()).value();
  EXPECT_EQ(holdings.bytes[storage::PartitionAt(64, 1)], 300U);
  EXPECT_NEAR(holdings.bytes[storage::PartitionAt(128, 2)], 1050, 50);
}

TEST(HoldingsTest, CountsExpiredKeys) {
  LogBuilder log;
  log.OwnAll();
  log.RaiseLevel();
  const uint64_t session = log.Add(EntryKind::kOpenSession);
  log.Batch({session, 1, 0}, {CommandOp("SET a 1 PX 1"), CommandOp("SET b 1 EX 100")});
  log.now_ms += 10;
  log.Add(EntryKind::kExpireKeys, EncodeExpireKeys({.from = 0, .limit = 10}));
  Replica replica;
  replica.CatchUp(log.log());
  EXPECT_EQ(HoldingsOf(replica.state()).value().expired_keys, 1U);
}

}  // namespace
}  // namespace kdb::kv
