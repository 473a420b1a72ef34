#include "pkg/backup/run_history.h"

#include <iterator>
#include <utility>

namespace kdb::backup {
namespace {

// A decision is forgotten this soon after its run, also if its proxy dies. A lender without a
// leader delays that, so the log must go on for much longer to prove that there was no decision.
constexpr int64_t kForgottenWithinMs = 60'000;
// No run is logged this long before its deadline.
constexpr int64_t kLongestPatienceMs = 60'000;

}  // namespace

void RunHistory::Reach(int64_t stamp_ms) {
  if (!newest_ms_) newest_ms_ = stamp_ms;
  while (!attempts_.empty() &&
         attempts_.rbegin()->first.deadline_ms > stamp_ms + kLongestPatienceMs)
    attempts_.erase(std::prev(attempts_.end()));
}

RunHistory::Verdict RunHistory::Judge(const LoanEvent& event, int64_t stamp_ms) {
  if (event.kind == LoanEvent::Kind::kForget) attempts_.try_emplace(event.id, Attempt::kForgotten);
  if (event.kind == LoanEvent::Kind::kAbort) attempts_.try_emplace(event.id, Attempt::kAborted);
  if (event.kind != LoanEvent::Kind::kRun) return Verdict::kNoCommit;
  const auto [known, is_new] = attempts_.try_emplace(event.id, Attempt::kJudged);
  const Attempt before = std::exchange(known->second, Attempt::kJudged);
  if (!is_new) {
    if (before == Attempt::kJudged) return Verdict::kEarlier;
    return before == Attempt::kForgotten ? Verdict::kCommitted : Verdict::kNoCommit;
  }
  if (!event.has_lenders) return Verdict::kCommitted;
  const bool recent = newest_ms_.value_or(stamp_ms) - stamp_ms < kForgottenWithinMs;
  return recent ? Verdict::kUnknown : Verdict::kNoCommit;
}

}  // namespace kdb::backup
