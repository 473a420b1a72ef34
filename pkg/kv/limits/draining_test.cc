// A full database serves the workers of a queue, and refuses its producers.
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/limits/limit_fixture_test.h"

namespace kdb::kv {
namespace {

using ::testing::StartsWith;

class DrainingTest : public LimitedTest {
 protected:
  static constexpr uint64_t kLimit = 100'000;

  DrainingTest() {
    Run("RPUSH wait 1 2 3");
    Run("HSET job state new");
    Run("SET old v");
    LogLimit(a_, {.database = 1, .max_bytes = kLimit});
    MeasureAs(kLimit + 1);
  }

  void MeasureAs(uint64_t used_bytes) {
    Measurement measurement = MeasurementOf(a_);
    measurement.used_bytes = used_bytes;
    LogMeasurement(a_, measurement);
  }
  // Runs the commands as a transaction, and as a script if that is refused. Returns the first word.
  std::string Outcome(const std::vector<std::string_view>& lines) {
    wire::Op exec = TransactionOp(lines);
    exec.slots = {kSlot};
    exec.databases.assign(lines.size(), 1);
    const std::string reply = a_.Run(exec);
    if (reply.starts_with('*')) return "done";
    std::string text;
    for (const wire::CommandArgs& args : exec.commands) {
      text += fmt::format("redis.call('{}') ", fmt::join(args, "', '"));
    }
    EXPECT_EQ(Eval(text), reply);
    return reply.substr(0, reply.find(' '));
  }
};

TEST_F(DrainingTest, AnOpThatRemovesMayAlsoAdd) {
  EXPECT_EQ(Outcome({"RPOPLPUSH wait active", "SET lock me"}), "done");
  EXPECT_EQ(Outcome({"SET lock2 me", "SREM stalled 1"}), "done");
  EXPECT_EQ(Eval("redis.call('set', 'done', 1) return redis.call('ltrim', 'log', 0, 9)"),
            "+OK\r\n");
  EXPECT_EQ(Run("LMOVE wait active RIGHT LEFT"), "$1\r\n2\r\n");
  EXPECT_EQ(Run("EXISTS lock lock2 done"), ":3\r\n");
}

TEST_F(DrainingTest, AProducerIsTakenBack) {
  EXPECT_EQ(Outcome({"INCR id", "HSET job2 a b", "XADD events MAXLEN 9 * a b", "LPUSH wait 4"}),
            "-OOM");
  EXPECT_EQ(Outcome({"HINCRBY job count 1", "LPUSH wait 4"}), "-OOM");
  EXPECT_EQ(Outcome({"HSET job a b", "XADD jobs * a b"}), "-OOM");
  EXPECT_EQ(Outcome({"SET new v", "RENAME new final", "EXPIRE final 9"}), "-OOM");
  EXPECT_EQ(Run("DBSIZE"), ":3\r\n");
  EXPECT_EQ(Run("HLEN job"), ":1\r\n");
}

TEST_F(DrainingTest, ARemovalInAnotherDatabaseDoesNotCount) {
  EXPECT_THAT(Eval("redis.call('del', 'k') redis.call('select', 1) redis.call('set', 'k', 1)", 2),
              StartsWith("-OOM database 1"));
}

TEST_F(DrainingTest, AWorkerMayUpdateItsJob) {
  EXPECT_EQ(Outcome({"HSET job progress 5", "XADD events MAXLEN ~ 9 * a b"}), "done");
  EXPECT_EQ(Outcome({"HSET job state busy", "HSET run:1 a b", "ZADD started 1 job"}), "done");
  EXPECT_EQ(Run("HSET job state idle"), ":0\r\n");
  EXPECT_THAT(Run("HSET job state idle further 1"), StartsWith("-OOM"));
  EXPECT_THAT(Run("XADD events MAXLEN 9 * a b"), StartsWith("-OOM"));
}

// These are RQ's transactions after a pop, and for a scheduled job.
TEST_F(DrainingTest, OnlyAHashThatIsOlderThanTheOpMakesAnUpdate) {
  EXPECT_EQ(Outcome({"HSET run:1 a b", "ZADD started 1 job", "SADD runs 1", "HSET job state busy"}),
            "done");
  EXPECT_EQ(Outcome({"SADD queues q", "HSET job2 a b", "HSET job2 a c", "ZADD later 1 job2"}),
            "-OOM");
  EXPECT_EQ(Outcome({"EXPIRE job 60", "HSET job state done"}), "done");
}

TEST_F(DrainingTest, WorkersWaitForAMeasurementBeforeHalfTheLimitMore) {
  const std::string value(kLimit / 2, 'v');
  EXPECT_EQ(Outcome({"RPOP wait", "SET result " + value}), "done");
  EXPECT_EQ(Outcome({"RPOP wait", "SET lock me"}), "frozen");
  EXPECT_EQ(Outcome({"SET lock me"}), "-OOM");
  MeasureAs(kLimit * 5 / 4);
  EXPECT_EQ(Outcome({"RPOP wait", "SET lock me"}), "done");
}

TEST_F(DrainingTest, BeyondThatAnOpMustLowerTheNumberOfKeys) {
  MeasureAs(kLimit * 3 / 2);
  EXPECT_EQ(Outcome({"DEL old", "SET new v"}), "-OOM");
  EXPECT_THAT(Run("HSET job state idle"), StartsWith("-OOM"));
  EXPECT_EQ(Outcome({"DEL old job", "XADD events * cleaned 2"}), "done");
}

TEST_F(DrainingTest, ThrottledScriptsHoldUpNoOtherDatabase) {
  LogLimit(a_, {.database = 2, .max_bytes = 1000, .evicts = true});
  wire::Op filling = ArgumentsOp({"EVAL", "redis.call('setrange', 'k', 2000, 'v')", "0"}, 2);
  filling.slots = {shard::SlotOfDatabase(2)};
  wire::Op follower = ArgumentsOp({"EVAL", "redis.call('set', 'k', 'v')", "0"}, 3);
  follower.slots = {shard::SlotOfDatabase(3)};
  follower.follows = {shard::SlotOfDatabase(2)};
  ++a_.seq;
  a_.log.Batch({.session = a_.session,
                .seq = a_.seq,
                .ack_below = a_.seq,
                .may_step = true,
                .may_borrow = true,
                .may_throttle = true},
               {filling, filling, filling, follower, CommandOp("LPOP wait", 1)});
  const std::string bytes = a_.Apply();
  const wire::BatchReply reply = wire::DecodeBatchReply(bytes).value();
  EXPECT_EQ(reply.results.at(1).code, wire::ResultCode::kThrottled);
  EXPECT_EQ(reply.results.at(2).code, wire::ResultCode::kFrozen);
  EXPECT_EQ(reply.results.at(3).code, wire::ResultCode::kFrozen);
  EXPECT_EQ(reply.results.at(4).reply, "$1\r\n1\r\n");
}

}  // namespace
}  // namespace kdb::kv
