#include "pkg/backup/rescue/open_loans.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "pkg/backup/loan_events.h"
#include "pkg/backup/rescue/whole_slots.h"
#include "pkg/backup/restore/decisions.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/ledger.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {
namespace {

// Together they outlast the deadline of an attempt.
constexpr int kVerdictTries = 240;
constexpr std::chrono::milliseconds kVerdictPause{250};

}  // namespace

absl::Status OpenLoans::SettleLive(const catalog::Catalog& catalog,
                                   const backuppb::GroupMark& lender) {
  for (const backuppb::OpenLoan& loan : lender.loans()) {
    if (shard::FindLost(catalog.rescue(), loan.home()) == nullptr) continue;
    const wire::LoanId id = IdOf(loan);
    KDB_ASSIGN_OR_RETURN(const Outcome outcome, OutcomeOf(catalog, id, lender.gid()));
    bool completed = false;
    if (outcome) {
      KDB_ASSIGN_OR_RETURN(completed, Return(lender.gid(), id, *outcome));
    }
    if (!completed) KDB_RETURN_IF_ERROR(Return(lender.gid(), id, {}).status());
    Count(completed);
  }
  return absl::OkStatus();
}

absl::Status OpenLoans::SettleCopy(const catalog::Catalog& catalog, uint64_t gid,
                                   Sources::State& state) {
  if (state.settled || KDB_MUTANT(fill_before_settle)) return absl::OkStatus();
  storage::Engine& engine = state.group->engine();
  KDB_ASSIGN_OR_RETURN(const kv::LoanBook book, kv::ReadLoanBook(engine));
  for (const auto& [id, loan] : book.loans) {
    if (id.home == gid) continue;  // a hold has changed nothing
    KDB_ASSIGN_OR_RETURN(const Outcome outcome, OutcomeOf(catalog, id, gid));
    bool completed = false;
    if (outcome) {
      KDB_ASSIGN_OR_RETURN(completed, ApplyOutcome(gid, id, *outcome, engine));
    }
    // The home may have forgotten a decision whose return is in the lost entries.
    if (!completed) state.undecided_since_ms = std::min(state.undecided_since_ms, loan.since_ms);
    state.completed[id] = completed;
    Count(completed);
  }
  // Nobody knows which of its keys and slots were locked.
  if (std::ranges::count(state.damage.lacks, kLedgerRecords) > 0) state.undecided_since_ms = 0;
  state.settled = true;
  return absl::OkStatus();
}

absl::StatusOr<OpenLoans::Outcome> OpenLoans::OutcomeOf(const catalog::Catalog& catalog,
                                                        const wire::LoanId& id, uint64_t lender) {
  if (GroupOf(catalog, id.home) == nullptr) return std::nullopt;  // it retired without decisions
  if (!shard::IsAbandoned(catalog, id.home)) return Ask(id, lender);
  KDB_ASSIGN_OR_RETURN(const Sources::State* home, sources_.Copy(catalog, id.home));
  if (home == nullptr) return std::nullopt;
  return kv::ReadOutcome(home->group->engine(), id, lender);
}

absl::StatusOr<OpenLoans::Outcome> OpenLoans::Ask(const wire::LoanId& id, uint64_t lender) {
  const wire::LoanOp ask{.kind = wire::LoanKind::kAsk, .id = id, .lender = lender};
  for (int tries = 0; tries < kVerdictTries; ++tries) {
    KDB_ASSIGN_OR_RETURN(const std::string reply, parts_.cluster.SendLoanOp(id.home, ask));
    KDB_ASSIGN_OR_RETURN(const auto answer, wire::DecodeLoanMessage<wire::LoanAnswer>(reply));
    if (answer.code == wire::LoanCode::kDone) return std::string(answer.body);
    if (answer.code == wire::LoanCode::kGone) return std::nullopt;
    KDB_RETURN_IF_ERROR(parts_.servers.Pause(kVerdictPause));
  }
  return absl::UnavailableError(
      fmt::format("group {} has not yet decided a cross-shard transaction", id.home));
}

absl::StatusOr<bool> OpenLoans::Return(uint64_t lender, const wire::LoanId& id,
                                       std::string_view outcome) {
  const wire::LoanOp op{.kind = wire::LoanKind::kReturn, .id = id, .outcome = outcome};
  KDB_ASSIGN_OR_RETURN(const std::string reply, parts_.cluster.SendLoanOp(lender, op));
  KDB_ASSIGN_OR_RETURN(const auto answer, wire::DecodeLoanMessage<wire::LoanAnswer>(reply));
  return answer.code == wire::LoanCode::kDone;
}

void OpenLoans::Count(bool completed) {
  if (completed) return counts_.set_completed_loans(counts_.completed_loans() + 1);
  counts_.set_undecided_loans(counts_.undecided_loans() + 1);
}

}  // namespace kdb::backup
