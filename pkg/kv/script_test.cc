// Scripts in the log: replicas agree, and what a limit ended leaves nothing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

using ::testing::HasSubstr;

class ScriptTest : public ReplicaTest {
 protected:
  ScriptTest() {
    log_.OwnAll();
    log_.RaiseLevel();
    OpenSession();
  }

  // With the key "k".
  std::string Eval(std::string_view script) {
    wire::Op op = CommandOp("GET k");
    op.commands = {{"EVAL", script, "1", "k"}};
    Send({.session = session_, .seq = ++seq_}, {op});
    return std::string(reply_.results.at(0).reply);
  }
};

TEST_F(ScriptTest, ReadsAndWrites) {
  EXPECT_EQ(Eval("return redis.call('incr', KEYS[1]) + 1"), ":2\r\n");
  EXPECT_EQ(Run("GET k"), "$1\r\n1\r\n");
}

TEST_F(ScriptTest, OneThatALimitEndedLeavesNothing) {
  Run("SET k old");
  EXPECT_THAT(Eval("redis.call('set', KEYS[1], 'new') redis.call('set', 'other', 1) "
                   "while true do math.sin(0) end"),
              HasSubstr("the script was stopped: it needs more than "));
  EXPECT_EQ(Run("GET k"), "$3\r\nold\r\n");
  EXPECT_EQ(Run("DBSIZE"), ":1\r\n");
}

TEST_F(ScriptTest, ReplicasThatReplayComeToTheSameState) {
  const char* const kScripts[] = {
      "redis.call('set', KEYS[1], math.random()) return tostring({})",
      R"(local t = {} for i = 1, 50 do t['k' .. i] = i end
         local s = '' for k in pairs(t) do s = s .. k end
         redis.call('set', KEYS[1], s))",
      "redis.call('set', KEYS[1], cjson.encode({math.exp(1.5), redis.call('time')}))",
      "redis.call('append', KEYS[1], collectgarbage('count')) error('late')",
      "redis.call('set', KEYS[1], 1) while true do math.sin(0) end",
  };
  for (const char* script : kScripts) Eval(script);
  Run("SET other 1");
  Replica other;
  Random random(1);
  other.CatchUp(log_.log(), 3);
  other.Crash(random);
  other.CatchUp(log_.log(), 100);
  EXPECT_EQ(other.Digest(), replica_.Digest());
}

class LibraryCostTest : public ScriptTest {
 protected:
  // Preparing it takes over a third of an entry's steps.
  wire::Op Load(int result) {
    code_ = "#!lua name=a\nfor i = 1, 2e7 do end redis.register_function('f', function() return " +
            std::to_string(result) + " end)";
    return ArgumentsOp({"FUNCTION", "LOAD", "REPLACE", code_}, 0);
  }
  const wire::BatchReply& Stamped(std::vector<wire::Op> ops) {
    for (wire::Op& op : ops) op.may_defer = op.resume = true;
    log_.Add(EntryKind::kStampedBatch,
             EncodeBatchStamp({}) + EncodedBatch({.session = session_, .seq = ++seq_}, ops));
    bytes_ = Apply();
    return reply_ = wire::DecodeBatchReply(bytes_).value();
  }

  std::string code_;
};

TEST_F(LibraryCostTest, AnEntryPaysForALibraryOnce) {
  Stamped({Load(1)});
  EXPECT_EQ(Stamped(std::vector(100, CommandOp("FCALL f 1 k"))).results.back().reply, ":1\r\n");
}

TEST_F(LibraryCostTest, ALibraryIsTakenBackWithItsTransaction) {
  Stamped({Load(1)});
  wire::Op op = TransactionOp({"PING", "FCALL f 1 k", "EVAL return#('x'):rep(2^30) 0"});
  op.commands[0] = Load(2).commands[0];
  EXPECT_THAT(Stamped({op}).results.at(0).reply, HasSubstr("MiB of memory"));
  EXPECT_EQ(Run("FCALL f 1 k"), ":1\r\n");
}

// The first script leaves fewer steps than the second one needs to start.
TEST(ScriptStepsTest, AScriptThatCannotStartGetsAnError) {
  bool stopped_at_start = false;
  for (int64_t steps = 100; steps < 2000; steps += 25) {
    Replica replica({.rules = {.scripts = {.steps = steps}}});
    LogBuilder log;
    log.RaiseLevel();
    const uint64_t session = log.Add(EntryKind::kOpenSession);
    log.Batch({.session = session, .seq = 1},
              {TransactionOp({"EVAL return(1) 0", "EVAL return(2) 0"})});
    const std::string result(replica.CatchUp(log.log()).back().view());
    stopped_at_start |= result.ends_with("more than " + std::to_string(steps) +
                                         " steps; split its work over several calls\r\n");
  }
  EXPECT_TRUE(stopped_at_start);
}

}  // namespace
}  // namespace kdb::kv
