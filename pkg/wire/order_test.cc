// The fields that kOrderLevel adds to batches and loans.
#include <gtest/gtest.h>

#include "pkg/base/apply_levels.h"
#include "pkg/wire/loan.h"

namespace kdb::wire {
namespace {

std::string BorrowingBatchOf(const Op& op) {
  BatchBuilder builder;
  builder.AddOp(op);
  return builder.Finish({.may_step = true, .may_borrow = true});
}

TEST(OrderFieldsTest, OnlyAnOpThatUsesThemRaisesTheVersion) {
  Op op;
  op.commands.push_back({"GET", "k"});
  op.cursor = "c";
  std::string plain = BorrowingBatchOf(op);
  EXPECT_EQ(LevelOfBatch(plain), kLoanLevel);
  ++plain[0];
  EXPECT_FALSE(DecodeBatch(plain).ok());
  for (const bool confined : {true, false}) {
    op.confined = confined;
    if (!confined) op.follows = {3, 1000, 7};
    std::string bytes = BorrowingBatchOf(op);
    EXPECT_EQ(LevelOfBatch(bytes), kOrderLevel);
    const Op decoded = DecodeBatch(bytes).value().ops.at(0);
    EXPECT_EQ(decoded.follows, op.follows);
    EXPECT_EQ(decoded.confined, confined);
    EXPECT_EQ(BorrowingBatchOf(decoded), bytes);
    EXPECT_TRUE(AllCommands(bytes, [](std::string_view name, size_t) { return name == "GET"; }));
    --bytes[0];
    EXPECT_FALSE(DecodeBatch(bytes).ok());
  }
}

TEST(OrderFieldsTest, OnlyEmptyListsAtTheEndAreLeftOut) {
  const std::string plain = EncodeLoanMessage(LoanOp());
  const std::string bytes = EncodeLoanMessage(LoanOp{.from = "k"});
  EXPECT_EQ(bytes, plain + std::string("\0\1\1k", 4));
  EXPECT_EQ(DecodeLoanMessage<LoanOp>(bytes).value().from, "k");
  EXPECT_FALSE(DecodeLoanMessage<LoanOp>(plain + std::string(1, 0)).ok());
  EXPECT_FALSE(DecodeLoanMessage<LoanOp>(plain + std::string(2, 0)).ok());
}

}  // namespace
}  // namespace kdb::wire
