// Decides whether an attempt gets the keys or slots that it asks for, at a lender and at its home.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "pkg/kv/entry_executor.h"
#include "pkg/shard/key_set.h"
#include "pkg/storage/overlay.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// One lend or run. The group holds all slots that it asks about. Not thread-safe.
class LockRequest {
 public:
  // Lists what is frozen or locked. Both lists are empty if only a claim stops the request.
  struct Refusal {
    std::vector<uint16_t> slots;
    std::vector<uint64_t> keys;
  };

  // `state` and `writer` outlive the request.
  LockRequest(const wire::LoanId& id, const wire::Claimant& claimant, GroupState& state,
              storage::Overlay& writer)
      : id_(id), claimant_(claimant), state_(state), writer_(writer) {}

  // Returns nullopt if the attempt has or may take all slots and keys. Otherwise it may claim them.
  std::optional<Refusal> NeedAll(const exec::SlotSet& slots, const shard::KeySet& keys);
  // Returns those of the keys that a new loan may take.
  shard::KeySet FreeKeys(const shard::KeySet& keys) const;
  // The attempt is served, so it waits for nothing.
  void EndClaims() { state_.ledger.claims().ReleaseAll(claimant_.id, now_ms(), writer_); }

 private:
  int64_t now_ms() const { return state_.system.log_time_ms; }
  exec::SlotSet FrozenSlots() const;

  const wire::LoanId id_;
  const wire::Claimant claimant_;
  GroupState& state_;
  storage::Overlay& writer_;
};

// Lists those of `slots` that the group does not hold.
std::vector<wire::MovedSlot> MovedSlots(const Slots& state, const exec::SlotSet& slots);

}  // namespace kdb::kv
