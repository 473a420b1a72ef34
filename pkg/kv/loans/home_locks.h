// The keys and slots of a run's home: which the run may use, and which it holds after a miss.
#pragma once

#include <optional>

#include "pkg/kv/entry_executor.h"
#include "pkg/kv/loans/locking.h"
#include "pkg/shard/key_set.h"
#include "pkg/storage/overlay.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// Not thread-safe.
class HomeLocks {
 public:
  // The run names `slots`, and perhaps `keys` in them. All references outlive the object.
  HomeLocks(const wire::Run& run, const exec::SlotSet& slots, const shard::KeySet& keys,
            GroupState& state, storage::Overlay& writer);

  const exec::SlotSet& named_slots() const { return slots_; }
  // What an earlier run of the attempt has held. It is empty in the first run.
  const Loan& hold() const { return hold_; }
  // What other attempts have locked.
  const Locks& others() const { return others_ ? *others_ : state_.ledger.book(); }

  // Returns nullopt if the run may begin. A run that does not wait for its keys always may: each of
  // its ops checks the locks itself.
  std::optional<LockRequest::Refusal> Admit();
  // Follows a miss. The run has read the home's slots in `touched`.
  void Hold(const exec::SlotSet& touched);

 private:
  const wire::Run& run_;
  const exec::SlotSet& slots_;
  const shard::KeySet& keys_;
  GroupState& state_;
  storage::Overlay& writer_;
  LockRequest request_{run_.id, run_.claimant, state_, writer_};
  Loan hold_;
  std::optional<Locks> others_;  // set if there is a hold
};

}  // namespace kdb::kv
