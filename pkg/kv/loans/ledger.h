// The loans, claims and decisions of a shard group. FORMAT.md has their records.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/kv/loans/claims.h"
#include "pkg/shard/key_set.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/overlay.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// Either slots or keys that only one attempt may use. If this group is the attempt's home, it is a
// hold.
struct Loan {
  int64_t since_ms = 0;  // log time
  exec::SlotSet slots;
  shard::KeySet keys = {};

  // Returns the slots that the loan's outcome may change.
  exec::SlotSet AffectedSlots() const { return slots | keys.slots(); }
};

// A committed run whose lenders may not all have their outcomes yet.
struct Decision {
  int64_t since_ms = 0;           // log time
  std::vector<uint64_t> lenders;  // ascending
};

// The slots and the keys of all loans. No locked key lies in a lent slot.
struct Locks {
  exec::SlotSet lent;
  shard::KeySet locked;

  exec::SlotSet AffectedSlots() const { return lent | locked.slots(); }
  bool HasKey(shard::KeyId key) const {
    return lent[shard::SlotOfKeyId(key)] || locked.contains(key);
  }
};

// Lists a group's loans and decisions at one moment.
struct LoanBook : Locks {
  std::map<wire::LoanId, Loan> loans;
  std::map<wire::LoanId, Decision> decisions;
  // Counts the changes of loans and decisions. The archive compares it between its marks.
  uint64_t steps = 0;
};

// Not thread-safe. It writes each change to the overlay at once, so no savepoint may be set.
class Ledger {
 public:
  // A key that has been locked for this long counts as stuck.
  static constexpr int64_t kStuckMs = 300;
  // Each claim is a record. So a claimant of more keys claims their slots.
  static constexpr size_t kMaxClaimedKeys = 1000;

  static absl::StatusOr<Ledger> Load(const storage::Reader& reader);

  const LoanBook& book() const { return book_; }
  const exec::SlotSet& lent() const { return book_.lent; }
  // Returns null if there is no such loan.
  const Loan* Find(const wire::LoanId& id) const;
  // Returns no slots if there is no such loan.
  exec::SlotSet SlotsOf(const wire::LoanId& id) const;

  // Begins or extends a loan of slots. No other loan affects them.
  void Lend(const wire::LoanId& id, const exec::SlotSet& slots, int64_t now_ms,
            storage::Overlay& writer);
  // Begins a loan of keys, unless there are none. No other loan has the id or one of the keys.
  void LendKeys(const wire::LoanId& id, const shard::KeySet& keys, int64_t now_ms,
                storage::Overlay& writer);
  void EndLoan(const wire::LoanId& id, storage::Overlay& writer);
  // `outcomes` are by lender, ascending. The attempt has no decision yet.
  void Decide(const wire::LoanId& id, std::span<const wire::LenderOutcome> outcomes, int64_t now_ms,
              storage::Overlay& writer);
  void Forget(const wire::LoanId& id, storage::Overlay& writer);

  Claims& claims() { return claims_; }
  const Claims& claims() const { return claims_; }
  // Claims the slots and the keys. If they include stuck keys, it claims only those: the claimant
  // cannot go on soon, and must not bar the others meanwhile.
  void Claim(const wire::Claimant& claimant, const exec::SlotSet& slots, const shard::KeySet& keys,
             int64_t now_ms, storage::Overlay& writer);

  // Whether the book has changed since the last WriteChanged.
  bool changed() const { return changed_; }
  void WriteChanged(storage::WriteBatch& batch);

 private:
  void Step();

  LoanBook book_;
  Claims claims_;
  bool changed_ = false;
};

// These read one moment of the engine. Only ReadLoanBook iterates.
absl::StatusOr<LoanBook> ReadLoanBook(const storage::Reader& reader);
absl::StatusOr<Locks> ReadLocks(const storage::Reader& reader);
absl::StatusOr<std::optional<Loan>> ReadLoan(const storage::Reader& reader, const wire::LoanId& id);
// Returns the encoded wire::Outcome that a decision has for one lender.
absl::StatusOr<std::optional<std::string>> ReadOutcome(const storage::Reader& reader,
                                                       const wire::LoanId& id, uint64_t lender);

// Returns nullopt if a number is no slot.
std::optional<exec::SlotSet> ToSlotSet(std::span<const uint16_t> slots);
// Returns an empty set without a request, and nullopt if the request is malformed.
std::optional<shard::KeySet> ToKeySet(const std::optional<wire::KeyRequest>& request);

}  // namespace kdb::kv
