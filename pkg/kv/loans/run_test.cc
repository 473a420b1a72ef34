// The home's part: runs, their misses, holds and decisions.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <set>

#include "pkg/kv/loans/loan_fixture_test.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/wire/import.h"

namespace kdb::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;
using wire::LoanCode;
using wire::LoanKind;

class RunListener final : public MessageListener {
 public:
  bool Wants(raft::Term /*term*/) const override { return true; }
  void OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t /*dropped*/) override {
    for (const exec::Outbox::Message& message : messages) {
      heard.push_back(message.signal ? "signal" : message.payload);
    }
  }
  void OnTerm(raft::Term /*term*/) override {}

  std::vector<std::string> heard;
};

// No loan brings the middle of {a}list.
class RunTest : public LoanTest {
 protected:
  RunTest() { Fill(a_, "RPUSH {a}list", 1000); }

  TestRound RoundThatMisses() {
    TestRound round = Round({TransactionOp({"INCR {h}n", "INCR {a}n", "LINDEX {a}list 499"})});
    EXPECT_EQ(round.Borrow(), LoanCode::kDone);
    EXPECT_EQ(round.Run(), LoanCode::kNeeds);
    return round;
  }
  static wire::LoanAnswer Ask(TestRound& round, uint64_t lender = 1) {
    return round.Send(kHome, {.kind = LoanKind::kAsk, .id = round.run.id, .lender = lender});
  }

  static constexpr std::string_view kAfterMisses = "*3\r\n:1\r\n:1\r\n$3\r\n500\r\n";
};

TEST_F(RunTest, TheHomeKeepsItsOwnChangesAndDecidesTheOthers) {
  TestRound round = Round({CommandOp("MSETNX {a}k 1 {b}k 2 {h}k 3"), CommandOp("INCR {b}k")});
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_EQ(round.runs, 1);
  EXPECT_THAT(Results(round), ElementsAre(":1\r\n", ":3\r\n"));
  EXPECT_EQ(home_.Read("GET {h}k"), "$1\r\n3\r\n");
  EXPECT_EQ(home_.stats().keys, 1);
  EXPECT_THAT(home_.Records(slot_a_), IsEmpty());
  EXPECT_THAT(home_.Book().loans, IsEmpty());
  EXPECT_THAT(home_.Book().decisions.at(round.run.id).lenders, ElementsAre(1, 2));
  EXPECT_THAT(b_.Read("GET {b}k"), StartsWith("lent"));
  round.Finish();
  EXPECT_EQ(a_.Read("GET {a}k"), "$1\r\n1\r\n");
  EXPECT_EQ(b_.Read("GET {b}k"), "$1\r\n3\r\n");
  ExpectSettled();
}

TEST_F(RunTest, ARunWithMissesChangesNothingAndHoldsTheHomesSlots) {
  const uint64_t rev = home_.stats().rev;
  TestRound round = RoundThatMisses();
  EXPECT_EQ(home_.stats().rev, rev);
  EXPECT_EQ(home_.stats().keys, 0);
  EXPECT_THAT(home_.Records(slot_h_), IsEmpty());
  EXPECT_THAT(home_.Book().decisions, IsEmpty());
  EXPECT_EQ(home_.Run("INCR {h}n"), fmt::format("lent {}", slot_h_));
  EXPECT_EQ(Round("MSET {b}k v {h}k v").Commit(), LoanCode::kBusy);
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_THAT(Results(round), ElementsAre(kAfterMisses));
  EXPECT_EQ(home_.Run("INCR {h}n"), ":2\r\n");
}

TEST_F(RunTest, AReturnEndsAHold) {
  RoundThatMisses().Finish();
  ExpectSettled();
  EXPECT_EQ(home_.Read("EXISTS {h}n"), ":0\r\n");
  EXPECT_EQ(a_.Read("EXISTS {a}n"), ":0\r\n");
}

TEST_F(RunTest, AHoldCoversUndeclaredSlotsAndOutlastsAFreeze) {
  TestRound round = Round({Eval("return redis.call('incr', '{h}n') .. redis.call('get', '{a}k')")});
  a_.Run("SET {a}k v");
  ASSERT_EQ(round.Run(), LoanCode::kNeeds);
  EXPECT_EQ(home_.Book().lent, exec::SlotSet().set(slot_h_));
  home_.Freeze(slot_h_);
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_THAT(Results(round), ElementsAre("$2\r\n1v\r\n"));
  round.Finish();
  ExpectSettled();
  EXPECT_EQ(home_.stats().keys, 1);
}

TEST_F(RunTest, TheHomesExpiryStepSeesWhatARunHasWritten) {
  Across(TransactionOp({"COPY {a}list {h}list", "DEL {h}list", "SET {h}k v PX 10",
                        "HSET {h}hash f v", "HPEXPIRE {h}hash 10 FIELDS 1 f"}));
  EXPECT_EQ(home_.stats().keys, 2);
  home_.Expire(20);
  EXPECT_THAT(home_.Records(slot_h_), IsEmpty());
}

TEST_F(RunTest, AFirstRunYieldsToAnOlderClaim) {
  home_.Loan({.kind = LoanKind::kClaim, .claimant = {101, kNoon}, .slots = {slot_h_}});
  TestRound round = Round("MSET {a}k v {h}k v");
  round.run.claimant = {102, kNoon + 1};
  EXPECT_EQ(round.Commit(), LoanCode::kBusy);
  home_.log.now_ms += Claims::kClaimMs;
  EXPECT_EQ(round.Commit(), LoanCode::kDone);
}

TEST_F(RunTest, AScriptCannotCatchAMiss) {
  TestRound round = Round(
      {Eval("local reply = redis.pcall('lindex', KEYS[1], 499) "
            "return redis.call('set', KEYS[2], type(reply) == 'string' and reply or 'missed')",
            {"{a}list", "{h}k"})});
  round.Borrow();
  EXPECT_EQ(round.Run(), LoanCode::kNeeds);
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_EQ(home_.Read("GET {h}k"), "$3\r\n500\r\n");
}

TEST_F(RunTest, OneRunFindsAllUndeclaredKeysThatItCan) {
  a_.Run("MSET {a}1 1 {c}2 2");
  b_.Run("SET {b}3 3");
  TestRound round = Round({CommandOp("GET {h}k"), Eval("return redis.call('del', '{a}1', '{c}2') + "
                                                       "redis.call('del', '{b}3', '{b}absent')")});
  ASSERT_EQ(round.Run(), LoanCode::kNeeds);
  std::set<shard::Slot> slots;
  for (const wire::Miss& miss : round.answer.misses) {
    EXPECT_EQ(miss.op, 1);
    slots.insert(miss.want.slot);
  }
  EXPECT_EQ(slots, (std::set{slot_a_, slot_c_, shard::SlotOf("{b}")}));
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_EQ(round.runs, 2);
  EXPECT_THAT(Results(round), ElementsAre("$-1\r\n", ":3\r\n"));
  round.Finish();
  ExpectSettled();
}

TEST_F(RunTest, SortReadsThePatternsOfOtherGroups) {
  home_.Run("RPUSH {h}ids x y");
  a_.Run("MSET {a}x 2 {a}y 1");
  b_.Run("HSET {b}x name ann");
  EXPECT_EQ(Across("SORT {h}ids BY {a}* GET {b}*->name"), "*2\r\n$-1\r\n$3\r\nann\r\n");
}

TEST_F(RunTest, OnlyTheRunThatCommitsPublishes) {
  RunListener listener;
  home_.replica.state().SetMessageListener(&listener);
  wire::Op op = TransactionOp({"PUBLISH c hello", "RPUSH {b}queue x", "LINDEX {a}list 499"});
  op.may_defer = true;
  TestRound round = Round({op});
  round.Borrow();
  ASSERT_EQ(round.Run(), LoanCode::kNeeds);
  EXPECT_THAT(listener.heard, IsEmpty());
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_THAT(listener.heard, ElementsAre("hello", "signal"));
  EXPECT_EQ(wire::DecodeBatchReply(round.answer.results)->results.at(0).code,
            wire::ResultCode::kPublished);
}

TEST_F(RunTest, RandomDrawsAreTheSameInEachRun) {
  Fill(a_, "SADD {a}set", 5000);
  TestRound round = Round(
      {Eval("return redis.call('get', '{b}' .. math.random(1000000))"), CommandOp("SPOP {a}set")});
  for (LoanCode code = LoanCode::kNeeds; code == LoanCode::kNeeds && round.runs < 100;) {
    home_.log.now_ms += 1;
    home_.Run("INCR {other}n");
    round.Borrow();
    code = round.Run();
  }
  EXPECT_LT(round.runs, 20);
  round.Finish();
  ExpectSettled();
  EXPECT_EQ(a_.Read("SCARD {a}set"), ":4999\r\n");
  const wire::Op draw = Eval("return math.random(1000000000)", {"{a}k"});
  EXPECT_NE(Across(draw), Across(draw));
}

// Group 2 has only the slot of {b}. Clients can use the other slots of group 3 between its runs.
TEST_F(RunTest, TimeStandsStillOnlyAtAHomeThatHoldsAllItsSlots) {
  const wire::Op op = Eval("return redis.call('incr', '{a}' .. redis.call('time')[2])", {"{b}k"});
  for (const uint64_t home : {2, 3}) {
    TestRound round(
        {home, kNoon + 1000, 0, 1}, {op}, Owner,
        [this](uint64_t gid, const wire::Op& sent) { return std::string(Group(gid).Reply(sent)); });
    round.Borrow();
    ASSERT_EQ(round.Run(), LoanCode::kNeeds);
    Group(home).log.now_ms += 5 * static_cast<int64_t>(home);
    round.Borrow();
    EXPECT_EQ(round.Run(), home == 2 ? LoanCode::kDone : LoanCode::kNeeds);
    round.Finish();
  }
}

// An op gets a hundred runs, so a run must ask for more than the one record at which it stopped.
TEST_F(RunTest, ALargeValueTakesFewRuns) {
  a_.Run("SETRANGE {a}string 100000 x");
  Fill(a_, "HSET {a}hash", 10'000);
  for (const std::string_view line :
       {"LRANGE {a}list 0 -1", "GET {a}string", "RENAME {a}hash {b}hash", "COPY {a}string {h}k"}) {
    TestRound round = Round(line);
    EXPECT_EQ(round.Commit(), LoanCode::kDone) << line;
    EXPECT_LE(round.runs, 40) << line;
    round.Finish();
  }
  EXPECT_EQ(b_.Read("HGET {b}hash 4999"), "$4\r\n5000\r\n");
  ExpectSettled();
}

TEST_F(RunTest, WatchSeesWhatLendersAndRoundsHaveChanged) {
  auto version = [this](std::string_view key) {
    return std::stoull(a_.Read(fmt::format("kdb.watch {}", key)).substr(sizeof("*1\r\n")));
  };
  auto holds = [this](std::string_view key, uint64_t rev) {
    return Across(TransactionOp({"INCR {h}n"}, {{key, rev}})) != "*-1\r\n";
  };
  const uint64_t list = version("{a}list"), absent = version("{c}k");
  EXPECT_TRUE(holds("{a}list", list));
  EXPECT_TRUE(holds("{c}k", absent));
  a_.Run("LPOP {a}list");
  EXPECT_FALSE(holds("{a}list", list));
  Across(TransactionOp({"SET {c}k v", "DEL {c}k"}));
  EXPECT_FALSE(holds("{c}k", absent));
  EXPECT_EQ(a_.Run(TransactionOp({"INCR {a}n"}, {{"{c}k", absent}})), "*-1\r\n");
  EXPECT_EQ(home_.Read("GET {h}n"), "$1\r\n2\r\n");
}

TEST_F(RunTest, ARunLiftsRevButNoLogTime) {
  for (int i = 0; i < 20; ++i) a_.Run("INCR {a}n");
  a_.Run("SET {a}k v PX 400");
  const uint64_t rev = a_.stats().rev;
  a_.log.now_ms += 500;
  EXPECT_EQ(Across(TransactionOp({"EXISTS {a}k", "INCR {b}n"})), "*2\r\n:0\r\n:1\r\n");
  for (LoanGroup* group : {&a_, &b_, &home_}) {
    EXPECT_GT(group->stats().rev, rev);
    EXPECT_EQ(group->stats().log_time_ms, group->log.now_ms);
  }
}

TEST_F(RunTest, ALenderIsToldToWaitUntilTheDeadline) {
  TestRound round = RoundThatMisses();
  home_.log.now_ms = round.run.id.deadline_ms;
  EXPECT_EQ(Ask(round).code, LoanCode::kBusy);
  ++home_.log.now_ms;
  EXPECT_EQ(Ask(round).code, LoanCode::kGone);
  EXPECT_EQ(round.Commit(), LoanCode::kGone);
  EXPECT_THAT(home_.Book().decisions, IsEmpty());
}

TEST_F(RunTest, ADecisionAnswersItsLendersUntilItIsForgotten) {
  TestRound round = Round("MSET {a}k v {b}k v");
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  home_.log.now_ms += 60'000;
  for (const uint64_t gid : {1, 2}) EXPECT_EQ(Ask(round, gid).body, round.OutcomeFor(gid));
  round.Finish();
  EXPECT_EQ(Ask(round).code, LoanCode::kGone);
  const auto it = home_.replica.engine().NewIterator("\xff\xff\x08", "\xff\xff\x0c");
  it->SeekToFirst();
  EXPECT_FALSE(it->Valid());
}

TEST_F(RunTest, AnAttemptCommitsOnlyOnce) {
  TestRound round = Round({TransactionOp({"INCR {h}n", "INCR {a}n"})});
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  const std::string_view outcome = round.OutcomeFor(1);
  EXPECT_EQ(round.Run(), LoanCode::kMalformed);
  EXPECT_EQ(Ask(round).body, outcome);
  EXPECT_EQ(home_.Read("GET {h}n"), "$1\r\n1\r\n");
}

TEST_F(RunTest, EveryStateSurvivesARestart) {
  auto restart = [this] {
    Random random(1);
    for (LoanGroup* group : {&a_, &home_}) {
      const uint64_t digest = group->replica.Digest(), steps = group->Book().steps;
      group->replica.Crash(random);
      group->replica.CatchUp(group->log.log(), 3);
      group->replica.Reopen();
      EXPECT_EQ(group->replica.Digest(), digest);
      EXPECT_EQ(group->Book().steps, steps);
    }
  };
  TestRound round = RoundThatMisses();
  restart();
  EXPECT_THAT(a_.Run("INCR {a}n"), StartsWith("lent"));
  EXPECT_THAT(home_.Read("GET {h}n"), StartsWith("lent"));
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_THAT(Results(round), ElementsAre(kAfterMisses));
  restart();
  EXPECT_EQ(Ask(round).body, round.OutcomeFor(1));
  round.Return(1);
  restart();
  EXPECT_EQ(a_.Read("GET {a}n"), "$1\r\n1\r\n");
  round.Finish();
  restart();
  ExpectSettled();
}

TEST_F(RunTest, RecordsOfAnImportAreNotRead) {
  a_.Run("SET {c}k stale");
  wire::ChangesBuilder builder;
  for (const auto& [key, value] : a_.Records(slot_c_)) builder.Add({.key = key, .value = value});
  const std::string changes = builder.Finish();
  for (const wire::Import& import :
       {wire::Import{.move = 5, .attempt = 1, .slots = {slot_c_}},
        wire::Import{wire::ImportKind::kPut, 5, 1, 0, 0, 0, {slot_c_}, {}, changes}}) {
    const std::string argument = wire::EncodeImport(import);
    ASSERT_THAT(home_.Run(SlotlessOp({redis::kKdbImport.name, argument})), StartsWith("+OK"));
  }
  a_.Run("DEL {c}k");
  const auto imported = home_.Records(slot_c_);
  TestRound round = Round({Eval("return redis.call('append', '{c}k', 'x')")});
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  round.Finish();
  EXPECT_THAT(Results(round), ElementsAre(":1\r\n"));
  EXPECT_EQ(home_.Records(slot_c_), imported);
  EXPECT_EQ(a_.Audit(slot_c_), absl::OkStatus());
}

TEST_F(RunTest, CommandsThatWalkADatabaseFailAndWriteNothing) {
  for (const std::string_view line :
       {"DBSIZE", "KEYS *", "SCAN 0", "RANDOMKEY", "FLUSHALL", "FLUSHDB", "SWAPDB 1 2",
        "SCRIPT FLUSH", "FUNCTION FLUSH", "kdb.scan a z 10 0 0", "kdb.keyspace", "kdb.own x",
        "EVAL redis.pcall('flushall') 0", "EVAL redis.pcall('keys','*') 0"}) {
    EXPECT_THAT(Across(TransactionOp({"SET {a}k v", line})), StartsWith("-CROSSSLOT")) << line;
  }
  EXPECT_EQ(a_.Read("EXISTS {a}k {a}list"), ":1\r\n");
  EXPECT_THAT(Across(SlotlessOp({wire::kLoanCommand, "x"})), HasSubstr("unknown command"));
}

}  // namespace
}  // namespace kdb::kv
