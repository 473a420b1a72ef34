#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/limits/limit_fixture_test.h"
#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using LimitCode = LimitResult::Code;

auto SaysDatabaseFull() { return StartsWith("-OOM database 1 is full (limit 1000 B)"); }

class RefusingTest : public LimitedTest {
 protected:
  RefusingTest() {
    Fill(11);
    Run("RPUSH q a");
    LogLimit(a_, {.database = 1, .max_bytes = 1000});
    EXPECT_EQ(Measure().evicted_keys, 0);
  }
};

TEST_F(RefusingTest, RefusesOnlyWhatMayGrowThatDatabase) {
  EXPECT_THAT(a_.Send({CommandOp("SET a 1", 1), CommandOp("SET a 1", 2), CommandOp("SET a 1")}),
              ::testing::ElementsAre(SaysDatabaseFull(), "+OK\r\n", "+OK\r\n"));
  EXPECT_THAT(a_.Run("MOVE a 1"), SaysDatabaseFull());
  EXPECT_THAT(a_.Run("COPY a b DB 1"), SaysDatabaseFull());
  for (const char* line : {"COPY k100 b DB 2", "MOVE k101 2", "EXPIRE k102 9", "DEL k103"}) {
    EXPECT_EQ(Run(line), ":1\r\n") << line;
  }
  EXPECT_EQ(Eval("return redis.call('lpop', 'q')"), "$1\r\na\r\n");
  Measure();
  EXPECT_EQ(Run("SET a 1"), "+OK\r\n");
}

TEST_F(RefusingTest, TakesBackWholeScriptsAndTransactions) {
  EXPECT_THAT(Eval("redis.call('set', 'k', 1) redis.call('select', 1) redis.call('expire', 'q', 0) "
                   "pcall(redis.pcall, 'set', 'k', 1) return 1",
                   0),
              SaysDatabaseFull());
  wire::Op exec = TransactionOp({"EXPIRE q 0", "SET k 1"});
  exec.slots = {kSlot};
  exec.databases = {1, 1};
  EXPECT_THAT(a_.Run(exec), SaysDatabaseFull());
  EXPECT_EQ(Run("EXISTS q"), ":1\r\n");
  EXPECT_EQ(a_.Run("EXISTS k"), ":0\r\n");
}

TEST_F(RefusingTest, TakesAnElementThatIsPutBack) {
  EXPECT_EQ(Run("kdb.putback 500 lpush q b"), ":2\r\n");
  EXPECT_EQ(Run("PTTL q"), ":-1\r\n");
  EXPECT_EQ(Run("kdb.putback 500 zadd z NX 1 m"), ":1\r\n");
  EXPECT_EQ(Run("PTTL z"), ":500\r\n");
  EXPECT_THAT(Run("kdb.putback -1 set k v"), StartsWith("-ERR syntax"));
}

TEST_F(RefusingTest, AHigherLimitOrNoneActsAtOnce) {
  for (const uint64_t bytes : {5000, 0}) {
    LogLimit(a_, {.database = 1, .max_bytes = 1000});
    EXPECT_THAT(Run("SET a 1"), SaysDatabaseFull());
    LogLimit(a_, {.database = 1, .max_bytes = bytes});
    EXPECT_EQ(Run("SET a 1"), "+OK\r\n");
  }
}

TEST_F(RefusingTest, FlushesKeepTheLimitAndFreeItsRoom) {
  for (const char* flush : {"FLUSHDB", "FLUSHALL"}) {
    a_.Run("SET a 1");
    Run(flush);
    EXPECT_EQ(Run("kdb.limit"), "*4\r\n:1000\r\n:0\r\n:0\r\n:0\r\n");
    EXPECT_EQ(Run("SET a 1"), "+OK\r\n");
  }
}

TEST_F(RefusingTest, TheLimitOutlivesARestartAndAMove) {
  a_.replica.Reopen();
  EXPECT_THAT(Run("SET a 1"), SaysDatabaseFull());
  TestAttempt{a_, b_, 10, {kSlot}}.RunAll();
  EXPECT_THAT(b_.Run(CommandOp("SET a 1", 1)), SaysDatabaseFull());
  EXPECT_EQ(LogLimit(a_, {.database = 1}), LimitCode::kNotServed);
  EXPECT_TRUE(a_.replica.state().stats().limited.none());
}

TEST_F(RefusingTest, BecomesACacheOnlyWithAConfirmation) {
  EXPECT_EQ(LogLimit(a_, {1, 1000, /*evicts=*/true}), LimitCode::kHasKeys);
  EXPECT_EQ(Measure().evicted_keys, 0);
  EXPECT_EQ(LogLimit(a_, {1, 1000, /*evicts=*/true, /*confirmed=*/true}), LimitCode::kDone);
  EXPECT_GT(Measure().evicted_keys, 0);
}

TEST_F(RefusingTest, SwapsOnlyWithTheSamePolicy) {
  EXPECT_THAT(Run("SWAPDB 1 2"), HasSubstr("database 2 has no limit"));
  LogLimit(a_, {2, 9000, /*evicts=*/true});
  EXPECT_THAT(Run("SWAPDB 1 2"), HasSubstr("database 2 evicts"));
  LogLimit(a_, {2, 9000});
  EXPECT_EQ(Run("SWAPDB 1 2"), "+OK\r\n");
  EXPECT_EQ(RecordOfDatabase(a_).limit.max_bytes, 1000);
}

class EvictingTest : public LimitedTest {
 protected:
  EvictingTest() {
    LogLimit(a_, {1, 1000, /*evicts=*/true});
    Fill(20);
  }
};

TEST_F(EvictingTest, WritersWaitUntilItHasEvictedDownToTheLimit) {
  EXPECT_EQ(Run("SET a 1"), "frozen");
  EXPECT_EQ(Measure().evicted_keys, 10);
  EXPECT_EQ(Run("kdb.limit"), "*4\r\n:1000\r\n:1\r\n:1000\r\n:10\r\n");
  EXPECT_EQ(Run("SET a 1"), "+OK\r\n");
}

TEST_F(EvictingTest, AStepEndsAtItsKeysOrItsBudgetAndMayThenRefuse) {
  Measurement step = MeasurementOf(a_);
  step.eviction.max_keys = 2;
  EXPECT_EQ(LogMeasurement(a_, step).evicted_keys, 2);
  EXPECT_EQ(Run("SET a 1"), "frozen");
  step = MeasurementOf(a_);
  step.eviction.budget_bytes = 100;
  step.overdue = true;
  EXPECT_EQ(LogMeasurement(a_, step).evicted_keys, 1);
  EXPECT_THAT(Run("SET a 1"), HasSubstr("eviction has not caught up"));
}

TEST_F(EvictingTest, AnOutdatedMeasurementEvictsNothing) {
  Measurement old = MeasurementOf(a_);
  Run("FLUSHDB");
  Fill(20);
  EXPECT_EQ(LogMeasurement(a_, old).code, LimitCode::kOutdated);
  old = MeasurementOf(a_);
  Measure();
  EXPECT_EQ(LogMeasurement(a_, old).code, LimitCode::kOutdated);
  EXPECT_EQ(Run("DBSIZE"), ":10\r\n");
}

TEST_F(EvictingTest, NothingGoesWhileExpiryIsHeldOrTheSlotIsFrozen) {
  a_.Run("kdb.sethold for 60");
  EXPECT_EQ(Measure().evicted_keys, 0);
  EXPECT_THAT(Run("SET a 1"), HasSubstr("while expiry is held"));
  a_.Run("kdb.sethold for 0");
  TestAttempt move{a_, b_, 10, {kSlot}};
  move.Begin();
  move.Freeze();
  EXPECT_EQ(Measure().code, LimitCode::kNotServed);
  move.Complete();
  EXPECT_EQ(LogMeasurement(b_, MeasurementOf(b_)).evicted_keys, 10);
}

class EvictionListener final : public MessageListener {
 public:
  bool Wants(raft::Term /*term*/) const override { return true; }
  bool WantsChangedKeys() const override { return true; }
  void OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t /*dropped*/) override {
    for (const exec::Outbox::Message& message : messages) heard.push_back(message.payload);
  }
  void OnTerm(raft::Term /*term*/) override {}

  std::vector<std::string> heard;
};

TEST_F(EvictingTest, SubscribersCachesAndWatchersLearnOfIt) {
  Run("EXPIRE k105 30");
  a_.Run("kdb.setevents Ke");
  LogLimit(a_, {1, 1900, /*evicts=*/true});
  wire::Op exec = CommandOp("GET k100", 1);
  exec.kind = wire::OpKind::kMulti;
  exec.watches = {{"k105", std::stoull(Run("kdb.watch k105").substr(5)), 1}};
  EXPECT_THAT(a_.Run(exec), StartsWith("*1"));
  EvictionListener listener;
  a_.replica.state().SetMessageListener(&listener);
  Measure();
  EXPECT_THAT(listener.heard, ::testing::ElementsAre("evicted", HasSubstr("k105")));
  EXPECT_EQ(a_.Run(exec), "*-1\r\n");
}

class LimitRoundTest : public LoanTest {
 protected:
  LimitRoundTest() {
    LogLimit(a_, {.database = 1, .max_bytes = 1000});
    home_.Run("SETRANGE {h}k 1500 x");
  }
};

TEST_F(LimitRoundTest, TheHomeKeepsTheLimitOfALender) {
  EXPECT_EQ(Across("COPY {h}k one DB 1"), ":1\r\n");
  EXPECT_EQ(Across("COPY {h}k two DB 1"), "frozen");
  LogMeasurement(a_, MeasurementOf(a_));
  EXPECT_THAT(Across("COPY {h}k two DB 1"), SaysDatabaseFull());
  EXPECT_THAT(Across(Eval("redis.call('select', 1) redis.call('set', 'x', 1)", {"{h}k"})),
              SaysDatabaseFull());
  ExpectSettled();
}

TEST_F(LimitRoundTest, ALentDatabaseWaitsForItsRoundAndThenGoesFirst) {
  TestRound round = Round("COPY {h}k one DB 1");
  round.Borrow();
  EXPECT_EQ(LogLimit(a_, {.database = 1, .max_bytes = 1}), LimitCode::kNotServed);
  EXPECT_EQ(LogMeasurement(a_, MeasurementOf(a_)).code, LimitCode::kNotServed);
  round.Commit();
  round.Finish();
  EXPECT_EQ(a_.Run(CommandOp("STRLEN one", 1)), ":1501\r\n");
  const wire::LoanId id = NewId();
  const wire::LoanOp lend{.kind = wire::LoanKind::kLend,
                          .id = id,
                          .claimant = {id.low, id.deadline_ms},
                          .slots = {shard::SlotOfDatabase(1)}};
  EXPECT_EQ(a_.Loan(lend).code, wire::LoanCode::kBusy);
  EXPECT_EQ(LogMeasurement(a_, MeasurementOf(a_)).code, LimitCode::kDone);
  EXPECT_EQ(a_.Loan(lend).code, wire::LoanCode::kDone);
}

}  // namespace
}  // namespace kdb::kv
