// Rounds of groups whose apply levels or holds on expiry differ.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>

#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

// Group 1 lends {a} to group 3, which has {h}.
class HoldRoundTest : public LoanTest {
 protected:
  static constexpr char kRefused[] = "run code 7";  // LoanCode::kLevel

  void Start(uint32_t lender_level, uint32_t home_level) {
    lender_.emplace(1, ShardOptions(), Owner, lender_level);
    runner_.emplace(kHome, ShardOptions(), Owner, home_level);
    lender_->Run("SET {a}due v PX 10");
    lender_->Run("SET {a}plain v");
    runner_->Run("SET {h}due v PX 10");
  }
  void Pass(int64_t ms) { lender_->log.now_ms = runner_->log.now_ms += ms; }
  std::string InRound(const wire::Op& op) {
    auto send = [this](uint64_t gid, const wire::Op& sent) {
      return std::string((gid == 1 ? lender_ : runner_)->Reply(sent));
    };
    TestRound round({kHome, runner_->log.now_ms + 1000, 0, ++attempts_}, {op}, Owner, send);
    round.Commit();
    round.Finish();
    EXPECT_EQ(lender_->Audit(slot_a_), absl::OkStatus());
    return Results(round).at(0);
  }
  std::string InRound(std::string_view line) { return InRound(CommandOp(line)); }

  std::optional<LoanGroup> lender_;
  std::optional<LoanGroup> runner_;
};

TEST_F(HoldRoundTest, AllLevelsWithLoansShareRounds) {
  for (const uint32_t lender : {kLoanLevel, kHoldLevel, kPriceLevel, kClockLevel, kKeyLockLevel,
                                kOwnTimeLevel, kApplyLevel}) {
    for (const uint32_t home : {kLoanLevel, kHoldLevel, kPriceLevel, kClockLevel, kKeyLockLevel,
                                kOwnTimeLevel, kApplyLevel}) {
      Start(lender, home);
      EXPECT_EQ(InRound("RENAME {h}due {a}new"), "+OK\r\n") << lender << " to " << home;
      EXPECT_EQ(InRound("EVAL return(redis.call('pttl',KEYS[2])) 2 {h}k {a}new"), ":10\r\n");
      EXPECT_EQ(lender_->Read("PTTL {a}new"), ":10\r\n");
    }
  }
}

TEST_F(HoldRoundTest, TheHomesLevelDecidesWhichCommandsExist) {
  const wire::Op op = TransactionOp({"SET {h}k v", "HSETEX {a}hash PX 10 FIELDS 1 f v"});
  Start(kHoldLevel, kLoanLevel);
  EXPECT_THAT(InRound(op), ::testing::StartsWith("-ERR unknown command"));
  EXPECT_EQ(runner_->Read("EXISTS {h}k"), ":0\r\n");
  Start(kLoanLevel, kHoldLevel);
  EXPECT_EQ(InRound(op), "*2\r\n+OK\r\n:1\r\n");
  EXPECT_EQ(lender_->Read("HPTTL {a}hash FIELDS 1 f"), "*1\r\n:10\r\n");
  lender_->Expire(10);
  EXPECT_EQ(lender_->stats().keys, 1u);
}

TEST_F(HoldRoundTest, BorrowedKeysAreHeld) {
  for (const uint32_t lender :
       {kHoldLevel, kPriceLevel, kKeyLockLevel, kOwnTimeLevel, kApplyLevel}) {
    for (const uint32_t home :
         {kHoldLevel, kPriceLevel, kKeyLockLevel, kOwnTimeLevel, kApplyLevel}) {
      Start(lender, home);
      for (LoanGroup* group : {&*lender_, &*runner_}) group->Run("kdb.sethold for 60");
      Pass(100);
      EXPECT_EQ(InRound("RENAME {a}due {h}new"), "+OK\r\n");
      EXPECT_EQ(InRound(TransactionOp({"EXISTS {h}due {h}new", "SET {a}past v PXAT 1"})),
                "*2\r\n:2\r\n+OK\r\n");
      lender_->Expire();
      EXPECT_EQ(lender_->Run("PERSIST {a}past"), ":1\r\n");
    }
  }
}

TEST_F(HoldRoundTest, AHomeOfLevel10RefusesALenderThatHolds) {
  for (const uint32_t lender :
       {kHoldLevel, kPriceLevel, kKeyLockLevel, kOwnTimeLevel, kApplyLevel}) {
    Start(lender, kLoanLevel);
    lender_->Run("kdb.sethold for 60");
    Pass(100);
    EXPECT_EQ(InRound("COPY {a}due {h}new"), kRefused);
    EXPECT_EQ(lender_->Read("EXISTS {a}due"), ":1\r\n");
  }
}

TEST_F(HoldRoundTest, WhileOnlyOneGroupHoldsNoRunDecidesOnAKeyThatIsDue) {
  for (const bool home_holds : {false, true}) {
    Start(home_holds ? kLoanLevel : kHoldLevel, kHoldLevel);
    lender_->Run("HSET {a}hash due 1 plain 2");
    lender_->Run("HPEXPIRE {a}hash 10 FIELDS 1 due");
    (home_holds ? runner_ : lender_)->Run("kdb.sethold for 60");
    Pass(100);
    EXPECT_EQ(InRound("COPY {a}plain {h}new"), ":1\r\n");
    for (const std::string_view line :
         {"GET {a}due", "DEL {h}due", "PEXPIREAT {a}plain 1", "HDEL {a}hash plain"}) {
      EXPECT_EQ(InRound(TransactionOp({"EXISTS {a}plain {h}new", line})), kRefused) << line;
    }
    EXPECT_EQ(lender_->Read("EXISTS {a}due"), home_holds ? ":0\r\n" : ":1\r\n");
    EXPECT_EQ(runner_->Read("EXISTS {h}due"), home_holds ? ":1\r\n" : ":0\r\n");
  }
}

TEST_F(HoldRoundTest, AChangeOfTheHoldWaitsForLoans) {
  const wire::LoanId id = NewId();
  Lend(id, "{a}k");
  wire::Op op = CommandOp("kdb.sethold for 60");
  op.slots = {slot_a_, slot_c_};
  EXPECT_THAT(a_.Run(op), ::testing::StartsWith("lent"));
  Abort(id);
  EXPECT_THAT(a_.Run(op), ::testing::EndsWith(":60000\r\n"));
}

}  // namespace
}  // namespace kdb::kv
