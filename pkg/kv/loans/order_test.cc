// Ops that follow slots, and ops that are confined to their own.
#include <gmock/gmock.h>

#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

using OpOrderTest = LoanTest;

TEST_F(OpOrderTest, EvenALateOpPassesARefusalOn) {
  const wire::LoanId id = NewId();
  Lend(id, "{a}k");
  wire::Op first = CommandOp("SET {a}k v"), push = CommandOp("RPUSH {c}q 1");
  push.follows = {slot_a_};
  push.not_after_ms = 1;
  const auto results = a_.Send({first, push, CommandOp("SET {c}k v")}).results;
  EXPECT_EQ(LoanGroup::Text(results.at(1)), "frozen");
  EXPECT_EQ(LoanGroup::Text(results.at(2)), "frozen");
  Abort(id);
  push.not_after_ms = 0;
  EXPECT_EQ(a_.Run(push), "frozen");
  first.follows = {slot_a_};  // its own resume bit comes first
  EXPECT_EQ(a_.Run(first), "+OK\r\n");
  EXPECT_EQ(a_.Run(push), ":1\r\n");
}

TEST_F(OpOrderTest, AnOpFollowsInARun) {
  wire::Op push = CommandOp("RPUSH {b}q 1");
  push.follows = {slot_a_};
  TestRound round = Round({CommandOp("SET {a}k v"), push});
  round.run.barred = {slot_a_};
  ASSERT_EQ(round.Commit(), wire::LoanCode::kDone);
  EXPECT_EQ(Results(round).at(1), "frozen");
}

TEST_F(OpOrderTest, AConfinedScriptIsTakenBackExceptInARun) {
  wire::Op op = Eval("redis.call('incr', KEYS[1]) return redis.call('incr', '{c}k')", {"{a}k"});
  op.confined = true;
  EXPECT_EQ(a_.Run(op), "needs");
  EXPECT_EQ(a_.Read("EXISTS {a}k {c}k"), ":0\r\n");
  EXPECT_EQ(Across(op), ":1\r\n");
}

TEST_F(OpOrderTest, AConfinedReadStaysInItsSlots) {
  a_.Run("RPUSH {a}k 1");
  for (const char* text :
       {"return redis.call('get', '{c}k')", "return redis.call('sort_ro', KEYS[1], 'get', '{c}*')",
        "redis.call('select', 1) return redis.call('dbsize')"}) {
    wire::Op op = Eval(text, {"{a}k"});
    a_.Run(op);
    op.confined = true;
    EXPECT_EQ(a_.Read(op).code, wire::ResultCode::kByIndex) << text;
    op.commands[0][0] = "EVAL_RO";
    EXPECT_EQ(a_.Read(op).code, wire::ResultCode::kNeeds) << text;
  }
}

TEST_F(OpOrderTest, ALowerLevelRefusesTheBatch) {
  LoanGroup old(1, {}, Owner, kPriceLevel);
  wire::Op op = CommandOp("SET {a}k v");
  op.confined = true;
  EXPECT_EQ(old.Send({op}).code, wire::BatchCode::kMalformed);
}

}  // namespace
}  // namespace kdb::kv
