#include "pkg/kv/loans/lender.h"

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/packer.h"
#include "pkg/kv/loans/records.h"
#include "pkg/kv/time_crossing.h"

namespace kdb::kv {
namespace {

using wire::LoanCode;

std::string LoanAnswerOf(LoanCode code) {
  return wire::EncodeLoanMessage(wire::LoanAnswer{.code = code});
}

bool WantsOnly(const wire::LoanOp& op, const exec::SlotSet& slots) {
  return std::ranges::all_of(
      op.wants, [&slots](const wire::Want& want) { return IsValid(want) && slots[want.slot]; });
}

// Adds the wanted records to those that `parcel` has.
absl::StatusOr<std::string> AnswerWithRecords(const storage::Reader& reader, const wire::LoanOp& op,
                                              wire::Parcel parcel, size_t max_bytes) {
  Packer packer(reader, max_bytes);
  size_t served = 0;
  for (; served < op.wants.size() && !packer.full(); ++served) {
    const wire::Want& want = op.wants[served];
    if (!wire::IsPrefix(want.kind)) {
      KDB_RETURN_IF_ERROR(packer.Add(want));
      continue;
    }
    if (op.kind != wire::LoanKind::kFetch) break;
    KDB_ASSIGN_OR_RETURN(const bool whole,
                         packer.AddPrefix(want, served == 0 ? op.from.value_or("") : ""));
    if (!whole) break;
  }
  return packer.Finish(std::move(parcel), served);
}

bool NeedsOrderLevel(const wire::LoanOp& op) {
  return op.from || std::ranges::any_of(op.wants, [](const wire::Want& want) {
           return want.kind > wire::WantKind::kRecord;
         });
}

}  // namespace

std::vector<wire::MovedSlot> MovedSlots(const Slots& state, const exec::SlotSet& slots) {
  std::vector<wire::MovedSlot> moved;
  const exec::SlotSet gone = slots & ~(state.ownership().owned | state.ownership().frozen);
  for (shard::Slot slot = 0; gone.any() && slot < shard::kSlots; ++slot) {
    if (gone[slot]) moved.push_back({slot, state.record(slot).peer, state.record(slot).epoch});
  }
  return moved;
}

std::vector<uint16_t> BusySlots(const GroupState& state, const exec::SlotSet& slots) {
  const exec::SlotSet busy = slots & (state.slots.ownership().frozen | state.ledger.lent());
  std::vector<uint16_t> list;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (busy[slot]) list.push_back(slot);
  }
  return list;
}

absl::StatusOr<std::string> Lender::Execute(std::string_view bytes, bool spent) {
  const auto op = wire::DecodeLoanMessage<wire::LoanOp>(bytes);
  const std::optional<exec::SlotSet> slots = op.ok() ? ToSlotSet(op->slots) : std::nullopt;
  if (!slots || (op->home_level && !converts_times())) return LoanAnswerOf(LoanCode::kMalformed);
  if (state_.system.apply_level < kOrderLevel && NeedsOrderLevel(*op)) {
    return LoanAnswerOf(LoanCode::kMalformed);
  }
  Ledger& ledger = state_.ledger;
  switch (op->kind) {
    case wire::LoanKind::kLend:
      return Lend(*op, *slots, spent ? 0 : kMaxLentBytes);
    case wire::LoanKind::kReturn:
      return LoanAnswerOf(Return(*op));
    case wire::LoanKind::kAsk:
      return spent ? LoanAnswerOf(LoanCode::kBusy) : Ask(*op);
    case wire::LoanKind::kForget:
      for (const wire::LoanId& id : op->settled) ledger.Forget(id, overlay_);
      return LoanAnswerOf(LoanCode::kDone);
    case wire::LoanKind::kClaim:
      ledger.Claim(op->claimant, *slots, now_ms(), overlay_);
      return LoanAnswerOf(LoanCode::kDone);
    case wire::LoanKind::kRelease:
      ledger.Release(op->claimant.id, *slots, now_ms(), overlay_);
      return LoanAnswerOf(LoanCode::kDone);
    case wire::LoanKind::kFetch:
      break;
  }
  return LoanAnswerOf(LoanCode::kMalformed);
}

// A restore replays the groups from the highest down, so no lender may be above its home.
absl::StatusOr<std::string> Lender::Lend(const wire::LoanOp& op, const exec::SlotSet& slots,
                                         size_t max_bytes) {
  Ledger& ledger = state_.ledger;
  const exec::SlotSet had = ledger.SlotsOf(op.id);
  if (op.id.home <= gid_ || !WantsOnly(op, slots | had)) return LoanAnswerOf(LoanCode::kMalformed);
  if (auto moved = MovedSlots(state_.slots, slots); !moved.empty()) {
    return wire::EncodeLoanMessage(
        wire::LoanAnswer{.code = LoanCode::kMoved, .moved = std::move(moved)});
  }
  const exec::SlotSet added = slots & ~had;
  const bool frozen =
      (added & state_.slots.ownership().frozen).any() && !KDB_MUTANT(frozen_is_lent);
  if (frozen || (added & ledger.lent()).any() || ledger.MustYield(op.claimant, added, now_ms())) {
    if (!frozen && had.none()) ledger.Claim(op.claimant, added, now_ms(), overlay_);
    return wire::EncodeLoanMessage(
        wire::LoanAnswer{.code = LoanCode::kBusy, .busy = BusySlots(state_, added)});
  }
  ledger.Lend(op.id, added, now_ms(), overlay_);
  ledger.Release(op.claimant.id, exec::SlotSet().set(), now_ms(), overlay_);
  wire::Parcel parcel{.id = op.id,
                      .lender = gid_,
                      .level = RecordLevel(state_.system.apply_level),
                      .rev = state_.system.rev,
                      .log_time_ms = now_ms(),
                      .no_room = op.no_room};
  if (op.home_level >= kClockLevel) parcel.right_from_ms = calendar_.right_from_ms();
  for (const uint16_t slot : op.slots) parcel.slots.push_back(TotalsOf(state_.slots, slot));
  wire::ChangesBuilder hold;
  if (hold_.Holds(now_ms()) && !KDB_MUTANT(hold_is_not_lent)) {
    parcel.level = kHoldLevel;  // a home that knows no holds refuses it
    exec::ExpiryHold lent = hold_;
    lent.lead_ms = 0;  // no home needs it, and an older one could not read it
    hold.Add({.key = exec::HoldKey(), .value = exec::EncodeHold(lent)});
  }
  const std::string first_records = hold.Finish();
  parcel.records = first_records;
  return AnswerWithRecords(overlay_, op, std::move(parcel), max_bytes);
}

LoanCode Lender::Return(const wire::LoanOp& op) {
  const exec::SlotSet lent = state_.ledger.SlotsOf(op.id);
  if (lent.none()) return LoanCode::kDone;
  if (!op.outcome.empty() && !ApplyOutcome(op, lent)) return LoanCode::kMalformed;
  state_.ledger.EndLoan(op.id, overlay_);
  return LoanCode::kDone;
}

// Versions and generations come from rev, so it must not repeat a value that the records have. A
// key that the home has hidden as expired must not come back, so log time follows, too.
bool Lender::ApplyOutcome(const wire::LoanOp& op, const exec::SlotSet& lent) {
  const auto outcome = wire::DecodeLoanMessage<wire::Outcome>(op.outcome);
  if (!outcome.ok() || outcome->id != op.id) return false;
  const auto changes = wire::DecodeChanges(outcome->changes);
  auto is_lent = [&lent](uint16_t slot) { return slot < shard::kSlots && lent[slot]; };
  auto allowed = [&](const wire::Change& change) {
    return IsSound(change) && is_lent(exec::SlotOfRecord(change.key)) &&
           (converts_times() || !NeedsClockLevel(change));
  };
  if (!changes.ok() || !std::ranges::all_of(*changes, allowed) ||
      !std::ranges::all_of(outcome->slots, is_lent, &wire::SlotTotals::slot)) {
    return false;
  }
  for (const wire::Change& change : *changes) {
    if (change.kind == wire::Change::Kind::kDelete) {
      overlay_.Delete(change.key);
      continue;
    }
    overlay_.Put(change.key, change.value);
    if (KDB_MUTANT(return_keeps_bounds)) continue;
    LowerBounds(change.key, state_.expiries);
  }
  for (const wire::SlotTotals& totals : outcome->slots) SetTotals(totals, state_.slots);
  storage::SystemRecord& system = state_.system;
  system.rev = std::max(system.rev, KDB_MUTANT(return_keeps_rev) ? 0 : outcome->rev);
  system.log_time_ms = std::max(system.log_time_ms, outcome->log_time_ms);
  return true;
}

absl::StatusOr<std::string> Lender::Ask(const wire::LoanOp& op) {
  if (op.id.home != gid_) return LoanAnswerOf(LoanCode::kMalformed);
  KDB_ASSIGN_OR_RETURN(const auto outcome, ReadOutcome(overlay_, op.id, op.lender));
  if (outcome) return wire::EncodeLoanMessage(wire::LoanAnswer{.body = *outcome});
  const bool aborted = now_ms() > op.id.deadline_ms || KDB_MUTANT(abort_before_deadline);
  return LoanAnswerOf(aborted ? LoanCode::kGone : LoanCode::kBusy);
}

absl::StatusOr<std::string> Fetch(uint64_t gid, const storage::Reader& snapshot,
                                  std::string_view bytes) {
  const auto op = wire::DecodeLoanMessage<wire::LoanOp>(bytes);
  if (!op.ok() || op->kind != wire::LoanKind::kFetch || op->home_level)
    return LoanAnswerOf(LoanCode::kMalformed);
  KDB_ASSIGN_OR_RETURN(const std::optional<Loan> loan, ReadLoan(snapshot, op->id));
  if (!loan) return LoanAnswerOf(LoanCode::kGone);
  // A late lend can begin the loan anew with fewer slots.
  if (!WantsOnly(*op, loan->slots)) return LoanAnswerOf(LoanCode::kGone);
  return AnswerWithRecords(snapshot, *op, {.id = op->id, .lender = gid}, Lender::kMaxFetchedBytes);
}

}  // namespace kdb::kv
