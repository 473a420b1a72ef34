// TIME in scripts rises through reads, transactions, restarts, loans and moves.
#include "pkg/exec/scripting/script_time.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/loans/loan_fixture_test.h"
#include "pkg/kv/moves/move_fixture_test.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::kv {
namespace {

constexpr int64_t kNoonUs = kNoon * 1000;
constexpr char kReadsTime[] = "local\tt=redis.call('time')return\tt[1]*1e6+t[2]";

int64_t TimeIn(std::string_view reply) { return resp::ReadReply(reply).value().integer; }

class RisingTimeTest : public LoanTest {
 protected:
  static int64_t TimeAt(LoanGroup& group, std::string_view key) {
    return TimeIn(group.Run(Eval(kReadsTime, {key})));
  }
  TestRound RoundAt(uint32_t home_level, const wire::Op& op) {
    TestRound round = Round({op});
    round.home_level = home_level;
    return round;
  }
  std::string RunAcross(const wire::Op& op, uint32_t home_level = kRisingTimeLevel) {
    TestRound round = RoundAt(home_level, op);
    EXPECT_EQ(round.Commit(), wire::LoanCode::kDone);
    round.Finish();
    return Results(round).at(0);
  }
  int64_t TimeAcross(uint32_t home_level = kRisingTimeLevel) {
    return TimeIn(RunAcross(Eval(kReadsTime, {"{a}k", "{b}k"}), home_level));
  }
  static wire::ResultCode CodeOfRead(LoanGroup& group, wire::Op op, bool may_defer = true,
                                     const ReadOptions& options = {}) {
    op.may_defer = may_defer;
    const auto now = [&group] { return group.log.now_ms; };
    const ReadResult read =
        group.replica.state().Read(EncodedBatch({}, {op}), 2, now, options).value();
    return wire::DecodeBatchReply(read.reply).value().results.at(0).code;
  }

  const std::string read_only_ = std::string("EVAL_RO ") + kReadsTime + " 1 {a}k";
};

TEST_F(RisingTimeTest, AReadOnlyScriptIsDeferredToTheLog) {
  EXPECT_EQ(CodeOfRead(a_, CommandOp(read_only_)), wire::ResultCode::kDeferred);
  EXPECT_EQ(CodeOfRead(a_, TransactionOp({"GET {a}k", read_only_})), wire::ResultCode::kDeferred);
  EXPECT_EQ(CodeOfRead(a_, CommandOp("EVAL_RO return(1) 1 {a}k")), wire::ResultCode::kReply);
  EXPECT_EQ(TimeIn(a_.Run(read_only_)), kNoonUs);
  EXPECT_EQ(TimeIn(a_.Run(read_only_)), kNoonUs + 1);
}

TEST_F(RisingTimeTest, ItStaysAReadWithoutRoomOrForAnEarlierRelease) {
  const wire::Op op = CommandOp(read_only_);
  EXPECT_EQ(CodeOfRead(a_, op, /*may_defer=*/true, {.no_room = true}), wire::ResultCode::kReply);
  EXPECT_EQ(CodeOfRead(a_, op, /*may_defer=*/false), wire::ResultCode::kReply);
  LoanGroup earlier(1, {}, Owner, kRisingTimeLevel - 1);
  EXPECT_EQ(CodeOfRead(earlier, op), wire::ResultCode::kReply);
}

TEST_F(RisingTimeTest, EachScriptOfATransactionHasItsOwnTime) {
  const std::string reply = a_.Run(TransactionOp({read_only_, read_only_}));
  const resp::Reply times = resp::ReadReply(reply).value();
  EXPECT_EQ(times.elements.at(0).integer, kNoonUs);
  EXPECT_EQ(times.elements.at(1).integer, kNoonUs + 1);
}

TEST_F(RisingTimeTest, AnUndoneScriptStoresNothing) {
  EXPECT_EQ(a_.Run(Eval("redis.call('time') return redis.call('get', '{b}k')", {"{a}k"})), "needs");
  EXPECT_EQ(exec::ReadScriptTime(a_.replica.engine()).value(), 0);
}

TEST_F(RisingTimeTest, ItSurvivesARestart) {
  TimeAt(a_, "{a}k");
  a_.replica.Reopen();
  EXPECT_EQ(TimeAt(a_, "{a}k"), kNoonUs + 1);
}

TEST_F(RisingTimeTest, ARunFollowsItsLenders) {
  for (int i = 0; i < 3; ++i) TimeAt(a_, "{a}k");
  TimeAt(b_, "{b}k");
  EXPECT_EQ(TimeAcross(), kNoonUs + 3);
  EXPECT_EQ(TimeAt(home_, "{h}k"), kNoonUs + 4);
}

TEST_F(RisingTimeTest, LendersFollowTheirRun) {
  TimeAt(home_, "{h}k");
  EXPECT_EQ(TimeAcross(), kNoonUs + 1);
  EXPECT_EQ(TimeAt(a_, "{a}k"), kNoonUs + 2);
  EXPECT_EQ(TimeAt(b_, "{b}k"), kNoonUs + 2);
  ExpectSettled();
}

TEST_F(RisingTimeTest, ItFollowsARenamedKeyToAGroupWhoseClocksAreBehind) {
  a_.log.now_ms += 2000;
  a_.Run("SET {a}k v");
  const int64_t before = TimeAt(a_, "{a}k");
  EXPECT_EQ(RunAcross(CommandOp("RENAME {a}k {b}k")), "+OK\r\n");
  EXPECT_EQ(TimeAt(b_, "{b}k"), before + 1);
  EXPECT_EQ(b_.stats().log_time_ms, kNoon);
}

TEST_F(RisingTimeTest, AHomeOfAnEarlierLevelExchangesNoTime) {
  TimeAt(a_, "{a}k");
  TestRound round = RoundAt(kRisingTimeLevel - 1, Eval(kReadsTime, {"{a}k"}));
  ASSERT_EQ(round.Commit(), wire::LoanCode::kDone);
  EXPECT_FALSE(wire::DecodeLoanMessage<wire::Parcel>(round.run.parcels.at(0))->script_time_us);
  EXPECT_FALSE(wire::DecodeLoanMessage<wire::Outcome>(round.OutcomeFor(1))->script_time_us);
}

// Group 2 has only the slot of {b}, so its second run holds all of its slots.
TEST_F(RisingTimeTest, TheRunsOfAnAttemptThatHoldsAllSlotsReadOneTime) {
  for (int i = 0; i < 3; ++i) TimeAt(b_, "{b}k");
  TestRound round(
      {2, kNoon + 1000, 0, 1},
      {Eval("return redis.call('incr', '{a}' .. redis.call('time')[2])", {"{b}k"})}, Owner,
      [this](uint64_t gid, const wire::Op& sent) { return std::string(Group(gid).Reply(sent)); });
  round.home_level = kRisingTimeLevel;
  ASSERT_EQ(round.Run(), wire::LoanCode::kNeeds);
  round.Borrow();
  b_.log.now_ms += 5;
  EXPECT_EQ(round.Run(), wire::LoanCode::kDone);
  round.Finish();
  EXPECT_EQ(a_.Read("GET {a}3"), "$1\r\n1\r\n");
}

class RisingTimeMoveTest : public MoveTest {};

TEST_F(RisingTimeMoveTest, TheTargetFollowsTheSource) {
  a_.Run(ScriptOp(kReadsTime, "m"));
  move_.Begin();
  move_.Pass();
  EXPECT_EQ(TimeIn(a_.Run(ScriptOp(kReadsTime, "m"))), kNoonUs + 1);
  move_.Freeze();
  move_.Complete();
  EXPECT_EQ(TimeIn(b_.Run(ScriptOp(kReadsTime, "m"))), kNoonUs + 2);
  EXPECT_EQ(TimeIn(b_.Run(ScriptOp(kReadsTime, "m"))), kNoonUs + 3);
  TestAttempt{a_, b_, 11, {staying_}}.RunAll();
  EXPECT_EQ(TimeIn(b_.Run(ScriptOp(kReadsTime, "m"))), kNoonUs + 4);
}

}  // namespace
}  // namespace kdb::kv
