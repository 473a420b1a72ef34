// Collections and databases as replicas keep them: through restarts, and ops that are taken back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

using ::testing::HasSubstr;

class CollectionsTest : public ReplicaTest {
 protected:
  CollectionsTest() : ReplicaTest({.rules = {.limits = {.page_bytes = 64}}}) {
    Run("GET a");
    log_.RaiseLevel();
    std::string line = "SADD s";
    for (int i = 0; i < 2000; ++i) line += " " + std::to_string(i);
    Run(line);
  }

  // With 100 kB of op-memory.
  std::string RunOp(const wire::Op& op) {
    ++seq_;
    log_.Add(EntryKind::kStampedBatch, EncodeBatchStamp({.max_op_bytes = 100'000}) +
                                           EncodedBatch({session_, seq_, seq_}, {op}));
    return std::string(wire::DecodeBatchReply(bytes_ = Apply()).value().results.at(0).reply);
  }

  size_t Records() {
    size_t records = 0;
    const auto it = replica_.engine().NewIterator("", "\xff\xff");
    for (it->SeekToFirst(); it->Valid(); it->Next()) ++records;
    return records;
  }
};

TEST_F(CollectionsTest, GarbageIsFoundAfterARestart) {
  Run("DEL s");
  replica_.Reopen();
  EXPECT_TRUE(replica_.state().MayHaveExpired(kNoon));
  log_.Add(EntryKind::kExpireKeys);
  Apply();
  EXPECT_FALSE(replica_.state().MayHaveExpired(kNoon));
  EXPECT_EQ(Records(), 0u);
}

TEST_F(CollectionsTest, ExpiringFieldsAreFoundAfterARestart) {
  Run("DEL s");
  Run("HSET h a 1");
  Run("HPEXPIRE h 50 FIELDS 1 a");
  log_.Add(EntryKind::kExpireKeys);
  Apply();
  replica_.Reopen();
  EXPECT_FALSE(replica_.state().MayHaveExpired(kNoon + 49));
  EXPECT_TRUE(replica_.state().MayHaveExpired(kNoon + 50));
  log_.now_ms = kNoon + 50;
  log_.Add(EntryKind::kExpireKeys);
  Apply();
  EXPECT_FALSE(replica_.state().MayHaveExpired(kNoon + 50));
  EXPECT_EQ(Records(), 0u);
}

TEST_F(CollectionsTest, AnOpThatReachesALimitLeavesNothing) {
  const size_t before = Records();
  for (const wire::Op& op :
       {CommandOp("COPY s t"), CommandOp("RENAME s t"), CommandOp("MOVE s 1"),
        TransactionOp({"SET a 1", "SUNIONSTORE t s"}),
        CommandOp("EVAL redis.call('set','a',1)redis.pcall('copy','s','t') 0")}) {
    EXPECT_THAT(RunOp(op), HasSubstr("(op-memory)"));
    EXPECT_EQ(Records(), before);
  }
}

TEST_F(CollectionsTest, AReadThatRidesTheLogGivesUpAfterFewSteps) {
  wire::Op op = CommandOp("SINTERCARD 1 s");
  op.bounded_reply = true;
  ++seq_;
  EXPECT_EQ(Send({session_, seq_, seq_}, {op}).results.at(0).code, wire::ResultCode::kByIndex);
  EXPECT_EQ(Read("SINTERCARD 1 s"), ":2000\r\n");
}

TEST_F(CollectionsTest, EachCommandOfATransactionHasItsDatabase) {
  wire::Op op = TransactionOp({"SCARD s", "SADD s a", "SCARD s"});
  op.databases = {0, 1, 1};
  EXPECT_THAT(RunOp(op), HasSubstr("a key is in none of its slots"));
  op.slots.push_back(64);
  EXPECT_EQ(RunOp(op), "*3\r\n:2000\r\n:1\r\n:1\r\n");
}

TEST_F(CollectionsTest, SwapdbWithDatabase0NeedsAllSlots) {
  EXPECT_THAT(RunOp(CommandOp("SWAPDB 0 1")), HasSubstr("a key is in none of its slots"));
}

TEST_F(CollectionsTest, OnlyPopsWithoutACountAreQuick) {
  for (const auto& [line, quick] : {std::pair("LPOP l", true),
                                    {"LPOP l 9", false},
                                    {"HSET h a b", true},
                                    {"LREM l 0 a", false}}) {
    log_.Batch({session_, 99, 99}, {CommandOp(line)});
    EXPECT_EQ(replica_.state().IsQuick(log_.log().back().entry), quick) << line;
  }
}

}  // namespace
}  // namespace kdb::kv
