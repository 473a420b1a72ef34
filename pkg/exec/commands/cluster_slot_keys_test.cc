#include <gtest/gtest.h>

#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

TEST(ClusterSlotKeysTest, LeavesOutTheOtherKeysOfTheShardSlot) {
  TestShard shard(storage::NewMemoryEngine());
  std::string neighbor;
  for (int i = 0; shard::SlotOf(neighbor) != shard::SlotOf("a") ||
                  shard::ClusterSlot(neighbor) == shard::ClusterSlot("a");
       ++i) {
    neighbor = std::to_string(i);
  }
  shard("SET {a}1 x");
  shard("SET " + neighbor + " x");
  EXPECT_EQ(shard("kdb.slotkeys a 15495 10"), "*1\r\n$4\r\n{a}1\r\n");
  shard("RPUSH {a}2 x");
  EXPECT_EQ(shard("kdb.slotkeys a 15495"), ":2\r\n");
  EXPECT_EQ(shard("kdb.slotkeys a 15495 1").substr(0, 4), "*1\r\n");
  EXPECT_EQ(shard("kdb.slotkeys a 15495 0"), "*0\r\n");
}

}  // namespace
}  // namespace kdb::exec
