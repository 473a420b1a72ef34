#include "pkg/server/loans/ends_loans.h"

#include <algorithm>

#include "pkg/wire/batch.h"
#include "pkg/wire/loan.h"

namespace kdb::server {
namespace {

bool IsEndingOp(const wire::Op& op) {
  if (!wire::IsLoanOp(op, wire::kLoanCommand)) return false;
  const auto loan = wire::DecodeLoanMessage<wire::LoanOp>(op.commands[0][1]);
  return loan.ok() && loan->kind != wire::LoanKind::kLend && loan->kind != wire::LoanKind::kClaim;
}

}  // namespace

bool OnlyEndsLoans(std::string_view batch) {
  // Most batches fail here, before anything is allocated.
  const auto is_loan = [](std::string_view name, size_t) { return name == wire::kLoanCommand; };
  if (!wire::AllCommands(batch, is_loan)) return false;
  const absl::StatusOr<wire::Batch> decoded = wire::DecodeBatch(batch);
  return decoded.ok() && std::ranges::all_of(decoded->ops, IsEndingOp);
}

}  // namespace kdb::server
