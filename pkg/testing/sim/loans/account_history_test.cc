// Each anomaly is found in a history that is made up.
#include "pkg/testing/sim/loans/account_history.h"

#include <gtest/gtest.h>

namespace kdb::sim {
namespace {

class AccountHistoryTest : public ::testing::Test {
 protected:
  static constexpr size_t kOne = AccountHistory::kEntryBytes;

  // Transaction 0 is a transfer between the two accounts. It begins at time 10.
  AccountHistoryTest() { history_.Begin(/*connection=*/1, /*entries=*/2, 10); }

  void Acknowledge() { history_.Done(0, {{0, 0}, {1, 0}}, 20); }
  void Read(std::vector<AccountHistory::Sight> sights, int64_t call, int64_t ret,
            uint64_t connection = 0) {
    history_.Done(history_.Begin(connection, 0, call), std::move(sights), ret);
  }
  std::string Check(std::string first = "-00000", std::string second = "+00000") const {
    return history_.Check(std::vector{std::move(first), std::move(second)});
  }

  AccountHistory history_;
};

TEST_F(AccountHistoryTest, AcceptsEitherOrderOfConcurrentTransactions) {
  Acknowledge();
  Read({{0, 0}, {1, 0}}, 11, 30);
  Read({{0, kOne, "-00000"}, {1, kOne}}, 5, 15);
  EXPECT_EQ(Check(), "");
}

TEST_F(AccountHistoryTest, AnUnknownOutcomeIsAllOrNothing) {
  EXPECT_EQ(Check(), "");
  EXPECT_EQ(Check("", ""), "");
  EXPECT_EQ(Check("-00000", ""), "transaction 0 has left 1 of its 2 entries");
}

TEST_F(AccountHistoryTest, FindsLostDoubledAndForeignEntries) {
  Acknowledge();
  EXPECT_EQ(Check("", ""), "transaction 0 has left 0 of its 2 entries");
  EXPECT_EQ(Check("-00000-00000"), "transaction 0 has left 3 of its 2 entries");
  EXPECT_EQ(Check("-00007"), "an account has the entry '-00007', which nobody wrote");
}

TEST_F(AccountHistoryTest, AnAbortNeedsAConcurrentWriteToAWatchedAccount) {
  auto check = [this](std::vector<size_t> watched, int64_t from, int64_t to) {
    AccountHistory history = history_;
    history.Aborted(history.Begin(0, 2, to), std::move(watched), from, to);
    return history.Check(std::vector<std::string>{"-00000", "+00000", ""});
  };
  const std::string wrong = "transaction 1 was aborted, but no watched key changed";
  EXPECT_EQ(check({0}, 21, 30), "") << "the transfer's outcome is unknown";
  Acknowledge();
  EXPECT_EQ(check({2, 1}, 19, 30), "");
  EXPECT_EQ(check({0}, 21, 30), wrong);
  EXPECT_EQ(check({0}, 1, 9), wrong);
  EXPECT_EQ(check({2}, 1, 30), wrong);
}

TEST_F(AccountHistoryTest, TheAbortOfAnAbsentKeyNeedsADeletionInItsSlot) {
  Acknowledge();
  bool deleted = false;
  history_.Aborted(history_.Begin(0, 2, 30), {}, 21, 30, [&deleted] { return deleted; });
  EXPECT_EQ(Check(), "transaction 1 was aborted, but no watched key changed");
  deleted = true;
  EXPECT_EQ(Check(), "");
}

TEST_F(AccountHistoryTest, ALaterDeletionExcusesNoAbort) {
  Acknowledge();
  bool deleted = false;
  history_.Aborted(history_.Begin(0, 2, 30), {}, 21, 30, [&deleted] { return deleted; });
  history_.IgnoreLaterDeletions(1);
  deleted = true;
  EXPECT_EQ(Check(), "transaction 1 was aborted, but no watched key changed");
}

TEST_F(AccountHistoryTest, FindsARefusedTransactionThatRan) {
  history_.Refused(0);
  EXPECT_EQ(Check("", ""), "");
  EXPECT_EQ(Check(), "refused transaction 0 has left 2 of its 2 entries");
}

TEST_F(AccountHistoryTest, FindsAReadOfAWriteThatWasTakenBack) {
  Read({{0, kOne}}, 11, 12);
  EXPECT_EQ(Check("", ""), "transaction 1 saw a value of account 0 that is not in its history");
}

TEST_F(AccountHistoryTest, FindsAReadOfHalfATransfer) {
  Read({{0, kOne}, {1, 0}}, 11, 12);
  EXPECT_EQ(Check(), "not strictly serializable: transactions 1 0 form a cycle");
}

TEST_F(AccountHistoryTest, FindsAStaleRead) {
  Acknowledge();
  Read({{1, 0}}, 21, 22);
  EXPECT_TRUE(Check().starts_with("not strictly serializable"));
}

TEST_F(AccountHistoryTest, FindsTwoReadsThatGoBackInTime) {
  Read({{0, kOne}}, 11, 12);
  Read({{1, 0}}, 13, 14);
  EXPECT_TRUE(Check().starts_with("not strictly serializable"));
}

TEST_F(AccountHistoryTest, FindsAReadThatOvertakesAWriteOfItsConnection) {
  Acknowledge();
  Read({{0, 0}}, 11, 21, /*connection=*/1);
  EXPECT_TRUE(Check().starts_with("not strictly serializable"));
}

TEST_F(AccountHistoryTest, OnlyTransfersChangeABalance) {
  EXPECT_EQ(AccountHistory::BalanceOf(AccountHistory::Entry('+', 9) + "=00003-00000"), 9);
}

}  // namespace
}  // namespace kdb::sim
