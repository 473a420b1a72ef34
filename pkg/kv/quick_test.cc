// What the raft role may execute itself.
#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

class QuickTest : public ReplicaTest {
 protected:
  bool IsQuickEntry(std::string bytes) {
    return replica_.state().IsQuick({1, 1, raft::EntryType::kNormal, Payload(std::move(bytes))});
  }
  bool IsQuick(const std::vector<std::string>& commands) {
    std::vector<wire::Op> ops;
    for (const std::string& command : commands) ops.push_back(CommandOp(command));
    return IsQuickEntry(
        EncodeEntry(EntryKind::kBatch, kNoon, EncodedBatch({.session = 1, .seq = 1}, ops)));
  }
};

TEST_F(QuickTest, WritesOfStrings) {
  EXPECT_TRUE(IsQuick({"SET k v"}));
  EXPECT_TRUE(IsQuick({"INCR n", "MSET k v l w"}));
}

TEST_F(QuickTest, NothingThatMayGoThroughAllKeys) {
  EXPECT_FALSE(IsQuick({"FLUSHALL"}));
  EXPECT_FALSE(IsQuick({"KEYS *"}));
  EXPECT_FALSE(IsQuick({"SET k v", "kdb.scan a z 10000 0 0"}));
  EXPECT_FALSE(IsQuickEntry(EncodeEntry(EntryKind::kExpireKeys, kNoon, {})));
}

TEST_F(QuickTest, NoTrimThatLooksAtPendingEntries) {
  EXPECT_TRUE(IsQuick({"XADD s KEEPREF MAXLEN 5 * f v", "SET k acked"}));
  EXPECT_FALSE(IsQuick({"XADD s ACKED MAXLEN 5 * f v"}));
  EXPECT_FALSE(IsQuick({"XTRIM s MAXLEN 5 delref"}));
}

// They are many only in a transaction.
TEST_F(QuickTest, NotTooManyAtOnce) {
  EXPECT_TRUE(IsQuick(std::vector<std::string>(512, "SET k v")));
  EXPECT_FALSE(IsQuick(std::vector<std::string>(513, "SET k v")));
}

TEST_F(QuickTest, NothingUnknown) {
  EXPECT_FALSE(IsQuick({"NOSUCH k"}));
  EXPECT_FALSE(IsQuickEntry("garbage"));
  EXPECT_FALSE(IsQuickEntry({}));
}

class QuickReadTest : public ReplicaTest {
 protected:
  bool IsQuick(const std::vector<std::string>& commands) {
    std::vector<wire::Op> ops;
    for (const std::string& command : commands) ops.push_back(CommandOp(command));
    return IsQuickRead(EncodedBatch({}, ops));
  }
};

TEST_F(QuickReadTest, LooksAtFewKeys) {
  EXPECT_TRUE(IsQuick({"GET k", "mget k l", "TTL k", "EXISTS k", "kdb.watch k l"}));
  EXPECT_FALSE(IsQuick(std::vector<std::string>(100, "GET k")));
}

TEST_F(QuickReadTest, NothingElse) {
  for (const char* other : {"DBSIZE", "KEYS *", "RANDOMKEY", "SCAN 0", "SET k v", "NOSUCH k"}) {
    EXPECT_FALSE(IsQuick({"GET k", other})) << other;
  }
  EXPECT_FALSE(IsQuickRead("garbage"));
  EXPECT_FALSE(IsQuickRead({}));
}

}  // namespace
}  // namespace kdb::kv
