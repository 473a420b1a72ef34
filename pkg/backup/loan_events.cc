#include "pkg/backup/loan_events.h"

namespace kdb::backup {
namespace {

void AddLoanEvents(const wire::LoanOp& op, std::vector<LoanEvent>& events) {
  using Kind = LoanEvent::Kind;
  if (op.kind == wire::LoanKind::kLend) {
    events.push_back({Kind::kLend, op.id});
  } else if (op.kind == wire::LoanKind::kReturn) {
    events.push_back({op.outcome.empty() ? Kind::kAbort : Kind::kReturn, op.id});
  } else if (op.kind == wire::LoanKind::kForget) {
    for (const wire::LoanId& id : op.settled) events.push_back({Kind::kForget, id});
  }
}

}  // namespace

// A group answers kMalformed to an op that it cannot decode, and changes nothing.
std::vector<LoanEvent> LoanEventsOf(const wire::Batch& batch) {
  std::vector<LoanEvent> events;
  if (!batch.header.may_borrow) return events;
  for (const wire::Op& op : batch.ops) {
    if (wire::IsLoanOp(op, wire::kLoanCommand)) {
      const auto loan = wire::DecodeLoanMessage<wire::LoanOp>(op.commands[0][1]);
      if (loan.ok()) AddLoanEvents(*loan, events);
    } else if (wire::IsLoanOp(op, wire::kRunCommand)) {
      const auto run = wire::DecodeLoanMessage<wire::Run>(op.commands[0][1]);
      if (!run.ok()) continue;
      events.push_back({LoanEvent::Kind::kRun, run->id, !run->parcels.empty(), op.commands[0][2]});
    }
  }
  return events;
}

}  // namespace kdb::backup
