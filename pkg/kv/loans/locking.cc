#include "pkg/kv/loans/locking.h"

#include "pkg/base/mutant.h"

namespace kdb::kv {

exec::SlotSet LockRequest::FrozenSlots() const {
  return KDB_MUTANT(frozen_is_lent) ? exec::SlotSet() : state_.slots.ownership().frozen;
}

// A request for a frozen slot claims nothing, because the slot will leave. Neither does an attempt
// with a loan here, because it does not wait.
std::optional<LockRequest::Refusal> LockRequest::NeedAll(const exec::SlotSet& slots,
                                                         const shard::KeySet& keys) {
  Ledger& ledger = state_.ledger;
  const Loan* had = ledger.Find(id_);
  const exec::SlotSet new_slots = had == nullptr ? slots : slots & ~had->slots;
  const shard::KeySet new_keys = had == nullptr ? keys : keys.Without(had->keys);
  const exec::SlotSet frozen = FrozenSlots();
  const exec::SlotSet busy = new_slots & (frozen | ledger.book().AffectedSlots());
  if (busy.none() && !ledger.claims().MustYield(claimant_, new_slots, now_ms()) &&
      FreeKeys(new_keys).size() == new_keys.size()) {
    return std::nullopt;
  }
  if (had == nullptr && ((new_slots | new_keys.slots()) & frozen).none()) {
    ledger.Claim(claimant_, new_slots, new_keys, now_ms(), writer_);
  }
  Refusal refusal;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (busy[slot]) refusal.slots.push_back(slot);
  }
  for (const shard::KeyId key : new_keys.ids()) {
    if (frozen[shard::SlotOfKeyId(key)] || ledger.book().HasKey(key)) refusal.keys.push_back(key);
  }
  return refusal;
}

shard::KeySet LockRequest::FreeKeys(const shard::KeySet& keys) const {
  const exec::SlotSet frozen = FrozenSlots();
  const Ledger& ledger = state_.ledger;
  return keys.Where([&](shard::KeyId key) {
    return !frozen[shard::SlotOfKeyId(key)] && !ledger.book().HasKey(key) &&
           !ledger.claims().MustYieldKey(claimant_, key, now_ms());
  });
}

std::vector<wire::MovedSlot> MovedSlots(const Slots& state, const exec::SlotSet& slots) {
  std::vector<wire::MovedSlot> moved;
  const exec::SlotSet gone = slots & ~(state.ownership().owned | state.ownership().frozen);
  for (shard::Slot slot = 0; gone.any() && slot < shard::kSlots; ++slot) {
    if (gone[slot]) moved.push_back({slot, state.record(slot).peer, state.record(slot).epoch});
  }
  return moved;
}

}  // namespace kdb::kv
