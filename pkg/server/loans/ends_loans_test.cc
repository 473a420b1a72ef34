#include "pkg/server/loans/ends_loans.h"

#include <gtest/gtest.h>

#include "pkg/wire/loan.h"

namespace kdb::server {
namespace {

std::string BatchOfLoanOps(const std::vector<wire::LoanKind>& kinds, bool with_set = false) {
  wire::BatchBuilder batch;
  auto add = [&batch](const wire::CommandArgs& args) {
    wire::Op op;
    op.commands.push_back(args);
    batch.AddOp(op);
  };
  for (const wire::LoanKind kind : kinds) {
    add({wire::kLoanCommand, wire::EncodeLoanMessage(wire::LoanOp{.kind = kind})});
  }
  if (with_set) add({"SET", "a", "1"});
  return batch.Finish({.session = 1, .seq = 1, .may_step = true, .may_borrow = true});
}

TEST(OnlyEndsLoansTest, NothingThatBeginsWorkPassesWithAReturn) {
  using enum wire::LoanKind;
  EXPECT_TRUE(OnlyEndsLoans(BatchOfLoanOps({kReturn, kAsk, kForget, kRelease})));
  EXPECT_FALSE(OnlyEndsLoans(BatchOfLoanOps({kReturn, kLend})));
  EXPECT_FALSE(OnlyEndsLoans(BatchOfLoanOps({kReturn, kClaim})));
  EXPECT_FALSE(OnlyEndsLoans(BatchOfLoanOps({kReturn}, /*with_set=*/true)));
  EXPECT_FALSE(OnlyEndsLoans("nonsense"));
}

}  // namespace
}  // namespace kdb::server
