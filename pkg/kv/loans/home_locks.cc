#include "pkg/kv/loans/home_locks.h"

#include "pkg/base/mutant.h"

namespace kdb::kv {

HomeLocks::HomeLocks(const wire::Run& run, const exec::SlotSet& slots, const shard::KeySet& keys,
                     GroupState& state, storage::Overlay& writer)
    : run_(run), slots_(slots), keys_(keys), state_(state), writer_(writer) {
  const Loan* hold = state.ledger.Find(run.id);
  if (hold == nullptr) return;
  hold_ = *hold;
  const LoanBook& book = state.ledger.book();
  others_ = {book.lent & ~hold_.slots, book.locked.Without(hold_.keys)};
}

std::optional<LockRequest::Refusal> HomeLocks::Admit() {
  std::optional<LockRequest::Refusal> refusal;
  if (!run_.keys) refusal = request_.NeedAll(slots_, {});
  if (run_.keys && run_.keys->waits) refusal = request_.NeedAll({}, keys_);
  if (!refusal) request_.EndClaims();
  return refusal;
}

// Without the hold, a counter or a queue here would move on, and the next run would need other
// records. Slots that no op names are held only if nobody waits for them.
void HomeLocks::Hold(const exec::SlotSet& touched) {
  if (KDB_MUTANT(home_not_held)) return;
  Ledger& ledger = state_.ledger;
  const int64_t now_ms = state_.system.log_time_ms;
  if (run_.keys) {
    if (hold_.keys.empty()) ledger.LendKeys(run_.id, request_.FreeKeys(keys_), now_ms, writer_);
    return;
  }
  exec::SlotSet unnamed = touched & ~ledger.book().AffectedSlots() & state_.slots.ownership().owned;
  if (ledger.claims().MustYield(run_.claimant, unnamed, now_ms)) unnamed.reset();
  ledger.Lend(run_.id, unnamed | slots_, now_ms, writer_);
}

}  // namespace kdb::kv
