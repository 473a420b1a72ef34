// The budgets of a log entry and of one op, and what the leader's stamp on a batch decides.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/sha1.h"
#include "pkg/kv/replica_fixture_test.h"
#include "pkg/redis/subscriber_counts.h"

namespace kdb::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;
using Code = wire::ResultCode;

// It takes over 10 million steps, and little time: the sine of 0 is quick.
constexpr std::string_view kSlowScript = "EVAL for\ti=1,1e5\tdo\tmath.sin(0)end 1 s";
constexpr BatchStamp kOneMiB{.max_op_bytes = 1 << 20};

class BudgetTest : public ReplicaTest {
 protected:
  BudgetTest() {
    log_.OwnAll();
    log_.RaiseLevel();
    OpenSession();
  }

  // Sends the ops as today's proxy and leader do, and returns the codes of their results.
  std::vector<Code> Stamped(std::vector<wire::Op> ops, const BatchStamp& stamp = {},
                            bool resume = true) {
    for (wire::Op& op : ops) {
      op.may_defer = true;
      op.resume = resume;
    }
    log_.Add(EntryKind::kStampedBatch,
             EncodeBatchStamp(stamp) + EncodedBatch({.session = session_, .seq = ++seq_}, ops));
    bytes_ = Apply();
    reply_ = wire::DecodeBatchReply(bytes_).value();
    std::vector<Code> codes;
    for (const wire::Result& result : reply_.results) codes.push_back(result.code);
    return codes;
  }
  std::string ReplyTo(const wire::Op& op, const BatchStamp& stamp = {}) {
    Stamped({op}, stamp);
    return std::string(reply_.results.at(0).reply);
  }
};

TEST_F(BudgetTest, AnEntryEndsAfterAFewMiBAndNoLaterOpOvertakes) {
  EXPECT_THAT(Stamped({CommandOp("SETBIT a 40000000 1"), CommandOp("SETBIT b 40000000 1"),
                       CommandOp("SET c 1")}),
              ElementsAre(Code::kReply, Code::kDeferred, Code::kFrozen));
  EXPECT_THAT(Stamped({CommandOp("SET d 1")}, {}, /*resume=*/false), ElementsAre(Code::kFrozen));
  EXPECT_EQ(Read("EXISTS b c d"), ":0\r\n");
  EXPECT_EQ(ReplyTo(CommandOp("SETBIT b 40000000 1")), ":0\r\n");
  EXPECT_THAT(Stamped({CommandOp("GETDEL a"), CommandOp("GETDEL b")}),
              ElementsAre(Code::kReply, Code::kDeferred));
}

TEST_F(BudgetTest, AnEntryEndsAfterOneSlowScript) {
  EXPECT_THAT(Stamped({CommandOp("SET a 1"), CommandOp(kSlowScript), CommandOp(kSlowScript)}),
              ElementsAre(Code::kReply, Code::kReply, Code::kDeferred));
}

TEST_F(BudgetTest, OpsOfAnEarlierProxyAreNeverDeferred) {
  Send({.session = session_, .seq = ++seq_}, {CommandOp(kSlowScript), CommandOp("SET a 1")});
  EXPECT_EQ(reply_.results.at(1).reply, "+OK\r\n");
}

TEST_F(BudgetTest, TheScriptsOfATransactionShareTheStepsOfOne) {
  std::vector<std::string_view> lines(25, kSlowScript);
  lines.front() = "SET a 1";
  EXPECT_THAT(ReplyTo(TransactionOp(lines)), HasSubstr("more than 200000000 steps"));
  EXPECT_EQ(Read("EXISTS a"), ":0\r\n");
}

TEST_F(BudgetTest, OtherSlowCommandsOfATransactionCountToo) {
  Run("SETRANGE a 1999 x");
  const std::vector<std::string_view> lines(60, "LCS a a LEN");
  EXPECT_THAT(ReplyTo(TransactionOp(lines)), HasSubstr("200 million steps together"));
}

TEST_F(BudgetTest, AnOpThatTakesTooMuchMemoryLeavesNothing) {
  for (const wire::Op& op :
       {TransactionOp({"SETRANGE a 600000 x", "SETRANGE b 600000 x"}),
        TransactionOp({"SETRANGE a 600000 x", "GET a"}),
        CommandOp("EVAL for\ti=1,6000\tdo\tredis.call('set',i,'')\tend 0"),
        CommandOp("EVAL for\ti=1,20\tdo\tredis.call('publish','c',('x'):rep(1e5))\tend 0")}) {
    EXPECT_THAT(ReplyTo(op, kOneMiB), HasSubstr("1 MiB (op-memory)"));
    EXPECT_EQ(Read("DBSIZE"), ":0\r\n");
  }
  EXPECT_THAT(ReplyTo(CommandOp("EVAL return#('x'):rep(2e6) 0"), kOneMiB), HasSubstr("1 MiB"));
  EXPECT_EQ(ReplyTo(CommandOp("EVAL return#('x'):rep(2e6) 0")), ":2000000\r\n");
}

TEST_F(BudgetTest, ASingleCommandMayTakeMoreUnlessItHasTooManyKeys) {
  EXPECT_EQ(ReplyTo(CommandOp("SETRANGE a 2000000 x"), kOneMiB), ":2000001\r\n");
  std::string many = "MSETNX";
  for (int i = 0; i < 12000; ++i) many += fmt::format(" {} v", i);
  EXPECT_THAT(ReplyTo(CommandOp(many), kOneMiB), HasSubstr("op-memory"));
  EXPECT_EQ(ReplyTo(CommandOp(many)), ":1\r\n");
}

TEST_F(BudgetTest, WritingOneKeyAgainTakesNoMoreMemory) {
  EXPECT_EQ(ReplyTo(CommandOp("EVAL for\ti=1,20000\tdo\tredis.call('incr','n')\tend 0"), kOneMiB),
            "$-1\r\n");
}

TEST_F(BudgetTest, AnUnknownScriptIsDeferredIfTheProxyHasItsText) {
  const std::string line = fmt::format("EVALSHA {} 1 a", Sha1Hex("return(1)"));
  wire::Op op = TransactionOp({"INCR a", line});
  op.has_script_texts = true;
  EXPECT_THAT(Stamped({op}), ElementsAre(Code::kDeferred));
  EXPECT_EQ(Read("EXISTS a"), ":0\r\n");
  op.has_script_texts = false;
  EXPECT_THAT(ReplyTo(op), StartsWith("*2\r\n:1\r\n-NOSCRIPT"));
}

TEST_F(BudgetTest, TheResultSaysThatAnOpHasPublished) {
  EXPECT_THAT(Stamped({TransactionOp({"PUBLISH c 1"}), CommandOp("SET a 1"),
                       CommandOp("EVAL redis.call('publish','c',2) 0")}),
              ElementsAre(Code::kPublished, Code::kReply, Code::kPublished));
}

TEST_F(BudgetTest, AScriptCountsTheSubscribersOfItsEntry) {
  const wire::Op op =
      CommandOp("EVAL redis.call('incr','n')return(redis.call('pubsub','numsub','c')[2]) 0");
  EXPECT_THAT(Stamped({op}), ElementsAre(Code::kDeferred));
  EXPECT_EQ(replica_.state().subscribers_asked_ms(), log_.now_ms);
  redis::SubscriberCounts counts;
  counts.Add(redis::SubscriberCounts::Kind::kChannel, "c", 3);
  EXPECT_EQ(ReplyTo(op, {.subscribers = counts.encoded()}), ":3\r\n");
  EXPECT_EQ(Read("GET n"), "$1\r\n1\r\n");
}

TEST_F(BudgetTest, ADeferredScriptTellsTheLeaderWhichSubscribersItNeeds) {
  using Need = redis::Publishers::Need;
  const redis::Publishers& publishers = replica_.state().publishers();
  const wire::Op op = CommandOp("EVAL return(redis.call('publish','c',1)) 0");
  const wire::Op silent = CommandOp("EVAL return(1) 1 k");
  EXPECT_THAT(Stamped({silent, op}, {.subscribers = "\2"}),
              ElementsAre(Code::kReply, Code::kDeferred));
  EXPECT_EQ(publishers.NeedOf(op.commands[0][1]), Need::kArguments);
  EXPECT_THAT(Stamped({op, silent}, {.subscribers = "\3"}),
              ElementsAre(Code::kDeferred, Code::kFrozen));
  EXPECT_EQ(publishers.NeedOf(op.commands[0][1]), Need::kAllNames);
  EXPECT_EQ(publishers.NeedOf(silent.commands[0][1]), Need::kNothing);
}

TEST_F(BudgetTest, AScriptUsesWallTimeWhileLogTimeIsAhead) {
  const int64_t wall_s = kNoon / 1000 - 3600;
  const BatchStamp ahead{.right_from_ms =
                             exec::LogCalendar(wall_s * 1000, 3'600'000).right_from_ms()};
  auto eval = [&](std::string_view call) {
    return ReplyTo(CommandOp(fmt::format("EVAL return(redis.call({})) 0", call)), ahead);
  };
  EXPECT_THAT(eval("'time'"), HasSubstr(std::to_string(wall_s - 1)));
  EXPECT_EQ(eval(fmt::format("'set','a',1,'exat',{}", wall_s + 1800)), "+OK\r\n");
  EXPECT_EQ(Read("TTL a"), ":1798\r\n");  // log time runs slow until it is right
  EXPECT_EQ(eval(fmt::format("'expireat','a',{}", wall_s + 60)), ":1\r\n");
  EXPECT_EQ(eval("'expiretime','a'"), fmt::format(":{}\r\n", wall_s + 60));
}

TEST_F(BudgetTest, RandomKeyDrawsAnewWithinATransaction) {
  Run("MSET a 1 b 1 c 1 d 1 e 1 f 1");
  const std::string reply = ReplyTo(TransactionOp(std::vector<std::string_view>(60, "RANDOMKEY")));
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) EXPECT_THAT(reply, HasSubstr(key));
}

TEST_F(BudgetTest, FlushingAKeyThatHadExpiredAtWatchIsNoChange) {
  Run("SET a 1 PX 1");
  log_.now_ms += 10;
  const uint64_t version = std::stoull(Run("kdb.watch a").substr(sizeof("*1\r\n")));
  Run("FLUSHDB");
  EXPECT_EQ(ReplyTo(TransactionOp({"SET b 1"}, {{"a", version}})), "*1\r\n+OK\r\n");
  Run("SET a 1");
  Run("FLUSHDB");
  EXPECT_EQ(ReplyTo(TransactionOp({"SET b 1"}, {{"a", version}})), "*-1\r\n");
}

TEST_F(BudgetTest, AReadBatchEndsAfterOneSlowScript) {
  const std::string batch = EncodedBatch(
      {}, {CommandOp("EVAL_RO for\ti=1,1e5\tdo\tmath.sin(0)end 1 s"), CommandOp("GET a")});
  bytes_ = replica_.state().Read(batch, 1, [] { return kNoon; }, {}).value().reply;
  reply_ = wire::DecodeBatchReply(bytes_).value();
  EXPECT_EQ(reply_.results.at(0).code, Code::kReply);
  EXPECT_EQ(reply_.results.at(1).code, Code::kByIndex);
}

}  // namespace
}  // namespace kdb::kv
