// Runs that list keys, beside loans, moves, other clocks and older releases.
#include <gmock/gmock.h>

#include "pkg/kv/loans/loan_fixture_test.h"
#include "pkg/redis/one_group.h"

namespace kdb::kv {
namespace {

class BorrowedNamesTest : public LoanTest {
 protected:
  TestRound Walk(const wire::Op& op) {
    TestRound round = Round({op});
    round.run.proxy_level = round.home_level = kOrderLevel;
    return round;
  }
  std::string Walked(const wire::Op& op) {
    TestRound round = Walk(op);
    EXPECT_EQ(round.Commit(), wire::LoanCode::kDone);
    round.Finish();
    return Results(round).at(0);
  }

  const wire::Op count_ = Eval("return #redis.call('keys', '*')", {"{a}k"});
  const std::string value_ = std::string(100, 'v');
};

TEST_F(BorrowedNamesTest, FourCommandsReadOnlyNames) {
  std::vector<std::string_view> names;
  for (const redis::Command* command : redis::AllCommands()) {
    if (redis::ReadsOnlyNames(*command)) names.push_back(command->name);
  }
  EXPECT_THAT(names, ::testing::ElementsAre("dbsize", "keys", "randomkey", "scan"));
}

TEST_F(BorrowedNamesTest, OnlyCallsThatStillFailAreCounted) {
  EXPECT_EQ(a_.Run(count_), "needs");
  EXPECT_EQ(a_.replica.state().whole_database_calls(), 0);
  EXPECT_TRUE(a_.Run(Eval("redis.call('flushdb')", {"{a}k"})).starts_with("-CROSSSLOT"));
  EXPECT_EQ(a_.replica.state().whole_database_calls(), 1);
}

TEST_F(BorrowedNamesTest, OlderProxiesAndGroupsKeepTheirAnswers) {
  EXPECT_TRUE(Across(count_).starts_with("-CROSSSLOT"));
  LoanGroup old(1, {}, Owner, kPriceLevel);
  EXPECT_TRUE(old.Run(count_).starts_with("-CROSSSLOT"));
  const wire::LoanOp lend{.kind = wire::LoanKind::kLend,
                          .id = NewId(),
                          .slots = {slot_a_},
                          .wants = {{slot_a_, 0, wire::WantKind::kName, "{a}k"}}};
  EXPECT_EQ(old.Loan(lend).code, wire::LoanCode::kMalformed);
}

TEST_F(BorrowedNamesTest, ATransactionSeesItsOwnChanges) {
  b_.Run("SET {b}old " + value_);
  EXPECT_EQ(Walked(TransactionOp({"SET {a}k v", "DBSIZE", "DEL {b}old", "KEYS *", "RANDOMKEY"})),
            "*5\r\n+OK\r\n:2\r\n:1\r\n*1\r\n$4\r\n{a}k\r\n$4\r\n{a}k\r\n");
  ExpectSettled();
}

TEST_F(BorrowedNamesTest, KeysInATransactionStopsAtTheLimitOfSteps) {
  std::string mset = "MSET";
  for (int i = 0; i < 1000; ++i) mset += " {h}" + std::to_string(i) + " v";
  ASSERT_EQ(home_.Run(mset), "+OK\r\n");
  TestRound round = Walk(TransactionOp({"GET {a}k", "KEYS {h}*"}));
  round.run.steps.push_back(200'000'000 - 20'000);
  ASSERT_EQ(round.Commit(), wire::LoanCode::kDone);
  round.Finish();
  EXPECT_THAT(Results(round).at(0), ::testing::HasSubstr("steps"));
}

TEST_F(BorrowedNamesTest, AScanAsksForOneSlotAndThenReadsAhead) {
  TestRound round = Walk(Eval("return redis.call('scan', 0)", {"{h}"}));
  ASSERT_EQ(round.Run(), wire::LoanCode::kNeeds);
  EXPECT_EQ(round.answer.misses.size(), 1U);
  EXPECT_EQ(round.Commit(), wire::LoanCode::kDone);
  EXPECT_EQ(round.runs, 3);
  round.Finish();
}

TEST_F(BorrowedNamesTest, StubsAreDeletedSoundlyAtAnotherLogTime) {
  b_.PutAhead(60'000);
  b_.Run("SET {b}string " + value_ + " EX 10");
  b_.Run("SET {b}chunks " + value_ + value_ + value_);
  b_.Run("HSET {b}hash f " + value_.substr(60));
  b_.Run("HEXPIRE {b}hash 10 FIELDS 1 f");
  Fill(b_, "RPUSH {b}list", 500);
  EXPECT_EQ(Walked(Eval("return redis.call('del', unpack(redis.call('keys', '{b}*')))", {"{h}"})),
            ":4\r\n");
  ExpectSettled();
}

TEST_F(BorrowedNamesTest, LeftoversAtTheHomeAreNotListed) {
  b_.Run("SET {b}gone v");
  const auto batch = home_.replica.engine().NewBatch();
  for (const auto& [key, value] : b_.Records(shard::SlotOf("{b}"))) batch->Put(key, value);
  ASSERT_TRUE(home_.replica.engine().Write(*batch).ok());
  b_.Run("RENAME {b}gone {b}here");
  EXPECT_EQ(Walked(Eval("return redis.call('keys', '*')", {"{h}"})), "*1\r\n$7\r\n{b}here\r\n");
}

TEST_F(BorrowedNamesTest, AWalkWaitsForTheSlotsOfTheHome) {
  TestRound other = Round({Eval("return redis.call('get', '{b}k')", {"{h}k"})});
  ASSERT_EQ(other.Run(), wire::LoanCode::kNeeds);
  TestRound walk = Walk(count_);
  EXPECT_EQ(walk.Commit(), wire::LoanCode::kBusy);
  other.Finish();
  EXPECT_EQ(walk.Commit(), wire::LoanCode::kDone);
  walk.Finish();
  home_.Freeze(slot_h_);
  EXPECT_EQ(Walked(count_), "frozen");
}

}  // namespace
}  // namespace kdb::kv
