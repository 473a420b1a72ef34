#include "pkg/kv/loans/ledger.h"

#include <algorithm>

#include "absl/functional/function_ref.h"
#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::kv {
namespace {

constexpr uint8_t kLedgerVersion = 1;

// The byte after the system slot.
enum class LedgerRecord : uint8_t { kTotals = 7, kLoan = 8, kDecision = 9, kOutcome, kClaim };

std::string LedgerKey(LedgerRecord kind) {
  std::string key;
  AppendBig(key, shard::kSystemSlot);
  AppendLittle(key, kind);
  return key;
}

std::string LedgerKey(LedgerRecord kind, const wire::LoanId& id) {
  std::string key = LedgerKey(kind);
  for (const uint64_t word : {id.home, static_cast<uint64_t>(id.deadline_ms), id.high, id.low}) {
    AppendBig(key, word);
  }
  return key;
}

std::string OutcomeKey(const wire::LoanId& id, uint64_t lender) {
  std::string key = LedgerKey(LedgerRecord::kOutcome, id);
  AppendBig(key, lender);
  return key;
}

std::string ClaimKey(shard::Slot slot) {
  std::string key = LedgerKey(LedgerRecord::kClaim);
  AppendBig(key, slot);
  return key;
}

wire::LoanId TakeLoanId(ByteReader& key) {
  return {key.Big<uint64_t>(), static_cast<int64_t>(key.Big<uint64_t>()), key.Big<uint64_t>(),
          key.Big<uint64_t>()};
}

// Every value but an outcome is the version and then varints.
std::string EncodeNumbers(std::span<const uint64_t> numbers) {
  std::string out;
  AppendLittle(out, kLedgerVersion);
  for (const uint64_t number : numbers) AppendVarint(out, number);
  return out;
}

absl::Status BadLedgerRecord(std::string_view bytes) {
  return BadRecord("record of a loan", bytes, kLedgerVersion);
}

// The result is not empty.
absl::StatusOr<std::vector<uint64_t>> DecodeNumbers(std::string_view bytes) {
  ByteReader in(bytes);
  const auto version = in.Little<uint8_t>();
  std::vector<uint64_t> numbers;
  while (in.ok() && !in.done()) numbers.push_back(in.Varint());
  if (!in.ok() || version != kLedgerVersion || numbers.empty()) return BadLedgerRecord(bytes);
  return numbers;
}

// A loan and the totals are each one number and then slots.
std::string EncodeWithSlots(uint64_t first, const exec::SlotSet& slots) {
  std::vector<uint64_t> numbers{first};
  for (size_t slot = 0, left = slots.count(); left > 0; ++slot) {
    if (!slots[slot]) continue;
    numbers.push_back(slot);
    --left;
  }
  return EncodeNumbers(numbers);
}

absl::StatusOr<uint64_t> DecodeWithSlots(std::string_view bytes, exec::SlotSet* slots) {
  KDB_ASSIGN_OR_RETURN(const std::vector<uint64_t> numbers, DecodeNumbers(bytes));
  for (const uint64_t slot : std::span(numbers).subspan(1)) {
    if (slot >= shard::kSlots) return BadLedgerRecord(bytes);
    slots->set(slot);
  }
  return numbers.front();
}

absl::Status DecodeLoan(std::string_view bytes, Loan* loan) {
  KDB_ASSIGN_OR_RETURN(const uint64_t since_ms, DecodeWithSlots(bytes, &loan->slots));
  loan->since_ms = static_cast<int64_t>(since_ms);
  return absl::OkStatus();
}

// Returns the count of steps.
absl::StatusOr<uint64_t> ReadLedgerTotals(const storage::Reader& reader, exec::SlotSet* lent) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(LedgerKey(LedgerRecord::kTotals), &bytes));
  return found ? DecodeWithSlots(bytes, lent) : 0;
}

// `visit` must take all of the key that follows the prefix.
absl::Status ForEachLedgerRecord(
    const storage::Reader& reader, LedgerRecord kind,
    absl::FunctionRef<absl::Status(ByteReader& key, std::string_view value)> visit) {
  const std::string prefix = LedgerKey(kind);
  std::string end = prefix;
  ++end.back();
  const auto it = reader.NewIterator(prefix, end);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    ByteReader key(it->key().substr(prefix.size()));
    KDB_RETURN_IF_ERROR(visit(key, it->value()));
    if (!key.done()) return DamageError("the key of a loan's record is damaged");
  }
  return it->status();
}

}  // namespace

absl::StatusOr<LoanBook> ReadLoanBook(const storage::Reader& reader) {
  LoanBook book;
  KDB_ASSIGN_OR_RETURN(book.steps, ReadLedgerTotals(reader, &book.lent));
  auto add_loan = [&book](ByteReader& key, std::string_view value) {
    return DecodeLoan(value, &book.loans[TakeLoanId(key)]);
  };
  auto add_decision = [&book](ByteReader& key, std::string_view value) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const std::vector<uint64_t> numbers, DecodeNumbers(value));
    book.decisions[TakeLoanId(key)] = {static_cast<int64_t>(numbers.front()),
                                       std::vector<uint64_t>(numbers.begin() + 1, numbers.end())};
    return absl::OkStatus();
  };
  KDB_RETURN_IF_ERROR(ForEachLedgerRecord(reader, LedgerRecord::kLoan, add_loan));
  KDB_RETURN_IF_ERROR(ForEachLedgerRecord(reader, LedgerRecord::kDecision, add_decision));
  return book;
}

absl::StatusOr<exec::SlotSet> ReadLentSlots(const storage::Reader& reader) {
  exec::SlotSet lent;
  KDB_RETURN_IF_ERROR(ReadLedgerTotals(reader, &lent).status());
  return lent;
}

absl::StatusOr<std::optional<Loan>> ReadLoan(const storage::Reader& reader,
                                             const wire::LoanId& id) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(LedgerKey(LedgerRecord::kLoan, id), &bytes));
  if (!found) return std::nullopt;
  Loan loan;
  KDB_RETURN_IF_ERROR(DecodeLoan(bytes, &loan));
  return loan;
}

absl::StatusOr<std::optional<std::string>> ReadOutcome(const storage::Reader& reader,
                                                       const wire::LoanId& id, uint64_t lender) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(OutcomeKey(id, lender), &bytes));
  if (!found) return std::nullopt;
  return bytes;
}

std::optional<exec::SlotSet> ToSlotSet(std::span<const uint16_t> slots) {
  exec::SlotSet set;
  for (const uint16_t slot : slots) {
    if (slot >= shard::kSlots) return std::nullopt;
    set.set(slot);
  }
  return set;
}

absl::StatusOr<Ledger> Ledger::Load(const storage::Reader& reader) {
  Ledger ledger;
  KDB_ASSIGN_OR_RETURN(ledger.book_, ReadLoanBook(reader));
  KDB_RETURN_IF_ERROR(ledger.LoadClaims(reader));
  return ledger;
}

absl::Status Ledger::LoadClaims(const storage::Reader& reader) {
  auto add = [this](ByteReader& key, std::string_view value) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const std::vector<uint64_t> numbers, DecodeNumbers(value));
    const auto slot = key.Big<shard::Slot>();
    if (numbers.size() != 3 || slot >= shard::kSlots) return BadLedgerRecord(value);
    claims_[slot] = {{numbers[0], static_cast<int64_t>(numbers[1])},
                     static_cast<int64_t>(numbers[2])};
    return absl::OkStatus();
  };
  return ForEachLedgerRecord(reader, LedgerRecord::kClaim, add);
}

exec::SlotSet Ledger::SlotsOf(const wire::LoanId& id) const {
  const auto loan = book_.loans.find(id);
  return loan == book_.loans.end() ? exec::SlotSet() : loan->second.slots;
}

void Ledger::Step() {
  ++book_.steps;
  changed_ = true;
}

void Ledger::Lend(const wire::LoanId& id, const exec::SlotSet& slots, int64_t now_ms,
                  storage::Overlay& writer) {
  if ((slots & ~SlotsOf(id)).none()) return;
  const auto [at, is_new] = book_.loans.try_emplace(id, Loan{.since_ms = now_ms, .slots = {}});
  Loan& loan = at->second;
  loan.slots |= slots;
  book_.lent |= slots;
  const std::string key = LedgerKey(LedgerRecord::kLoan, id);
  const std::string value = EncodeWithSlots(static_cast<uint64_t>(loan.since_ms), loan.slots);
  is_new ? writer.Insert(key, value) : writer.Put(key, value);
  Step();
}

void Ledger::EndLoan(const wire::LoanId& id, storage::Overlay& writer) {
  const auto loan = book_.loans.find(id);
  if (loan == book_.loans.end()) return;
  book_.lent &= ~loan->second.slots;
  book_.loans.erase(loan);
  writer.Delete(LedgerKey(LedgerRecord::kLoan, id));
  Step();
}

void Ledger::Decide(const wire::LoanId& id, std::span<const wire::LenderOutcome> outcomes,
                    int64_t now_ms, storage::Overlay& writer) {
  Decision& decision = book_.decisions[id];
  decision.since_ms = now_ms;
  std::vector<uint64_t> numbers{static_cast<uint64_t>(now_ms)};
  for (const auto& [lender, outcome] : outcomes) {
    decision.lenders.push_back(lender);
    numbers.push_back(lender);
    writer.Insert(OutcomeKey(id, lender), outcome);
  }
  writer.Insert(LedgerKey(LedgerRecord::kDecision, id), EncodeNumbers(numbers));
  Step();
}

void Ledger::Forget(const wire::LoanId& id, storage::Overlay& writer) {
  const auto decision = book_.decisions.find(id);
  if (decision == book_.decisions.end()) return;
  for (const uint64_t lender : decision->second.lenders) writer.Delete(OutcomeKey(id, lender));
  writer.Delete(LedgerKey(LedgerRecord::kDecision, id));
  book_.decisions.erase(decision);
  Step();
}

bool Ledger::MustYield(const wire::Claimant& claimant, const exec::SlotSet& slots,
                       int64_t now_ms) const {
  return std::ranges::any_of(claims_, [&](const auto& claim) {
    return slots[claim.first] && claim.second.Stops(claimant, now_ms);
  });
}

void Ledger::Claim(const wire::Claimant& claimant, const exec::SlotSet& slots, int64_t now_ms,
                   storage::Overlay& writer) {
  if (claimant.id == 0 || KDB_MUTANT(no_claims)) return;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (!slots[slot]) continue;
    SlotClaim& claim = claims_[slot];
    if (claim.Stops(claimant, now_ms)) continue;
    // A session claims for all of its ops, so its oldest counts.
    const bool renews = claim.claimant.id == claimant.id && claim.until_ms > now_ms;
    if (!renews || claimant.deadline_ms < claim.claimant.deadline_ms) claim.claimant = claimant;
    claim.until_ms = now_ms + kClaimMs;
    const uint64_t numbers[] = {claimant.id, static_cast<uint64_t>(claim.claimant.deadline_ms),
                                static_cast<uint64_t>(claim.until_ms)};
    writer.Put(ClaimKey(slot), EncodeNumbers(numbers));
  }
}

void Ledger::Release(uint64_t claimant, const exec::SlotSet& slots, int64_t now_ms,
                     storage::Overlay& writer) {
  for (auto it = claims_.begin(); it != claims_.end();) {
    const auto& [slot, claim] = *it;
    if (claim.until_ms > now_ms && (claim.claimant.id != claimant || !slots[slot])) {
      ++it;
      continue;
    }
    writer.Delete(ClaimKey(slot));
    it = claims_.erase(it);
  }
}

void Ledger::WriteChanged(storage::WriteBatch& batch) {
  if (!std::exchange(changed_, false)) return;
  batch.Put(LedgerKey(LedgerRecord::kTotals), EncodeWithSlots(book_.steps, book_.lent));
}

}  // namespace kdb::kv
