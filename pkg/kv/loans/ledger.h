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
#include "pkg/storage/engine.h"
#include "pkg/storage/overlay.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// Slots that only one attempt may use. If this group is the attempt's home, it is a hold.
struct Loan {
  int64_t since_ms = 0;  // log time
  exec::SlotSet slots;
};

// A committed run whose lenders may not all have their outcomes yet.
struct Decision {
  int64_t since_ms = 0;           // log time
  std::vector<uint64_t> lenders;  // ascending
};

// Lists a group's loans and decisions at one moment.
struct LoanBook {
  std::map<wire::LoanId, Loan> loans;
  std::map<wire::LoanId, Decision> decisions;
  exec::SlotSet lent;  // the slots of all loans
  // Counts the changes of loans and decisions. The archive compares it between its marks.
  uint64_t steps = 0;
};

// Not thread-safe. It writes each change to the overlay at once, so no savepoint may be set.
class Ledger {
 public:
  // A claim ends this long after its last renewal. Proxies retry within 20 ms.
  static constexpr int64_t kClaimMs = 100;

  static absl::StatusOr<Ledger> Load(const storage::Reader& reader);

  const LoanBook& book() const { return book_; }
  const exec::SlotSet& lent() const { return book_.lent; }
  // Returns no slots if there is no such loan.
  exec::SlotSet SlotsOf(const wire::LoanId& id) const;

  // Begins or extends a loan. No other loan has these slots.
  void Lend(const wire::LoanId& id, const exec::SlotSet& slots, int64_t now_ms,
            storage::Overlay& writer);
  void EndLoan(const wire::LoanId& id, storage::Overlay& writer);
  // `outcomes` are by lender, ascending. The attempt has no decision yet.
  void Decide(const wire::LoanId& id, std::span<const wire::LenderOutcome> outcomes, int64_t now_ms,
              storage::Overlay& writer);
  void Forget(const wire::LoanId& id, storage::Overlay& writer);

  bool any_claim() const { return !claims_.empty(); }
  // Whether another claimant with an earlier deadline waits for one of the slots.
  bool MustYield(const wire::Claimant& claimant, const exec::SlotSet& slots, int64_t now_ms) const;
  // Claims or renews each of the slots, except those that it must yield.
  void Claim(const wire::Claimant& claimant, const exec::SlotSet& slots, int64_t now_ms,
             storage::Overlay& writer);
  // Ends the claimant's claims on these slots, and all claims that have lapsed.
  void Release(uint64_t claimant, const exec::SlotSet& slots, int64_t now_ms,
               storage::Overlay& writer);

  // Whether the book has changed since the last WriteChanged.
  bool changed() const { return changed_; }
  void WriteChanged(storage::WriteBatch& batch);

 private:
  struct SlotClaim {
    wire::Claimant claimant;
    int64_t until_ms = 0;

    bool Stops(const wire::Claimant& other, int64_t now_ms) const {
      return until_ms > now_ms && claimant.id != other.id &&
             claimant.deadline_ms < other.deadline_ms;
    }
  };

  absl::Status LoadClaims(const storage::Reader& reader);
  void Step();

  LoanBook book_;
  std::map<shard::Slot, SlotClaim> claims_;
  bool changed_ = false;
};

// These read one moment of the engine. ReadLoanBook iterates, and the others take one look-up.
absl::StatusOr<LoanBook> ReadLoanBook(const storage::Reader& reader);
absl::StatusOr<exec::SlotSet> ReadLentSlots(const storage::Reader& reader);
absl::StatusOr<std::optional<Loan>> ReadLoan(const storage::Reader& reader, const wire::LoanId& id);
// Returns the encoded wire::Outcome that a decision has for one lender.
absl::StatusOr<std::optional<std::string>> ReadOutcome(const storage::Reader& reader,
                                                       const wire::LoanId& id, uint64_t lender);

// Returns nullopt if a number is no slot.
std::optional<exec::SlotSet> ToSlotSet(std::span<const uint16_t> slots);

}  // namespace kdb::kv
