#include "pkg/kv/loans/ledger.h"

#include <array>
#include <iterator>
#include <numeric>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/ledger_records.h"

namespace kdb::kv {
namespace {

constexpr size_t kWordsOfLoanId = 4;

std::array<uint64_t, kWordsOfLoanId> WordsOf(const wire::LoanId& id) {
  return {id.home, static_cast<uint64_t>(id.deadline_ms), id.high, id.low};
}

std::string RecordKeyOf(LedgerRecord kind, const wire::LoanId& id) {
  std::string key = LedgerKey(kind);
  for (const uint64_t word : WordsOf(id)) AppendBig(key, word);
  return key;
}

std::string OutcomeKey(const wire::LoanId& id, uint64_t lender) {
  std::string key = RecordKeyOf(LedgerRecord::kOutcome, id);
  AppendBig(key, lender);
  return key;
}

wire::LoanId TakeLoanId(ByteReader& key) {
  return {key.Big<uint64_t>(), static_cast<int64_t>(key.Big<uint64_t>()), key.Big<uint64_t>(),
          key.Big<uint64_t>()};
}

void AppendSlotNumbers(const exec::SlotSet& slots, std::vector<uint64_t>& numbers) {
  for (size_t slot = 0, left = slots.count(); left > 0; ++slot) {
    if (!slots[slot]) continue;
    numbers.push_back(slot);
    --left;
  }
}

// False: a number is no slot.
bool TakeSlotNumbers(std::span<const uint64_t> numbers, exec::SlotSet* slots) {
  for (const uint64_t slot : numbers) {
    if (slot >= shard::kSlots) return false;
    slots->set(slot);
  }
  return true;
}

std::string EncodeLoan(const Loan& loan) {
  LedgerValue value{loan.keys.empty() ? LedgerVersion::kSlots : LedgerVersion::kKeys,
                    {static_cast<uint64_t>(loan.since_ms)}};
  AppendSlotNumbers(loan.slots, value.numbers);
  const std::vector<shard::KeyId>& ids = loan.keys.ids();
  std::adjacent_difference(ids.begin(), ids.end(), std::back_inserter(value.numbers));
  return EncodeLedgerValue(value);
}

absl::Status DecodeLoan(std::string_view bytes, Loan* loan) {
  KDB_ASSIGN_OR_RETURN(LedgerValue value, DecodeLedgerValue(bytes));
  loan->since_ms = static_cast<int64_t>(value.numbers.front());
  const std::span<uint64_t> rest = std::span(value.numbers).subspan(1);
  if (value.version == LedgerVersion::kSlots) {
    return TakeSlotNumbers(rest, &loan->slots) ? absl::OkStatus() : BadLedgerRecord(bytes);
  }
  std::partial_sum(rest.begin(), rest.end(), rest.begin());
  std::optional<shard::KeySet> keys = shard::KeySet::Parse(rest);
  if (!keys || keys->empty()) return BadLedgerRecord(bytes);
  loan->keys = *std::move(keys);
  return absl::OkStatus();
}

// The record lists the loans of keys, so a reader finds them without passing the tombstones of
// earlier loans.
struct LoanTotals {
  uint64_t steps = 0;
  std::vector<wire::LoanId> of_keys;
  exec::SlotSet lent;
};

std::string EncodeLoanTotals(const LoanBook& book) {
  LedgerValue value{.numbers = {book.steps}};
  if (!book.locked.empty()) {
    value = {LedgerVersion::kKeys, {book.steps, 0}};
    for (const auto& [id, loan] : book.loans) {
      if (loan.keys.empty()) continue;
      ++value.numbers[1];
      for (const uint64_t word : WordsOf(id)) value.numbers.push_back(word);
    }
  }
  AppendSlotNumbers(book.lent, value.numbers);
  return EncodeLedgerValue(value);
}

absl::StatusOr<LoanTotals> ReadLoanTotals(const storage::Reader& reader) {
  LoanTotals totals;
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(LedgerKey(LedgerRecord::kTotals), &bytes));
  if (!found) return totals;
  KDB_ASSIGN_OR_RETURN(const LedgerValue value, DecodeLedgerValue(bytes));
  totals.steps = value.numbers.front();
  std::span<const uint64_t> rest = std::span(value.numbers).subspan(1);
  if (value.version == LedgerVersion::kKeys) {
    if (rest.empty() || rest[0] > (rest.size() - 1) / kWordsOfLoanId) return BadLedgerRecord(bytes);
    const uint64_t loans = rest[0];
    for (rest = rest.subspan(1); totals.of_keys.size() < loans;
         rest = rest.subspan(kWordsOfLoanId)) {
      totals.of_keys.push_back({rest[0], static_cast<int64_t>(rest[1]), rest[2], rest[3]});
    }
  }
  if (!TakeSlotNumbers(rest, &totals.lent)) return BadLedgerRecord(bytes);
  return totals;
}

}  // namespace

absl::StatusOr<LoanBook> ReadLoanBook(const storage::Reader& reader) {
  KDB_ASSIGN_OR_RETURN(const LoanTotals totals, ReadLoanTotals(reader));
  LoanBook book;
  book.steps = totals.steps;
  book.lent = totals.lent;
  auto add_loan = [&book](ByteReader& key, std::string_view value) {
    return DecodeLoan(value, &book.loans[TakeLoanId(key)]);
  };
  auto add_decision = [&book](ByteReader& key, std::string_view bytes) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const LedgerValue value, DecodeLedgerValue(bytes));
    book.decisions[TakeLoanId(key)] = {static_cast<int64_t>(value.numbers.front()),
                                       {value.numbers.begin() + 1, value.numbers.end()}};
    return absl::OkStatus();
  };
  KDB_RETURN_IF_ERROR(ForEachLedgerRecord(reader, LedgerRecord::kLoan, add_loan));
  KDB_RETURN_IF_ERROR(ForEachLedgerRecord(reader, LedgerRecord::kDecision, add_decision));
  for (const auto& [_, loan] : book.loans) book.locked.Add(loan.keys);
  return book;
}

absl::StatusOr<Locks> ReadLocks(const storage::Reader& reader) {
  KDB_ASSIGN_OR_RETURN(const LoanTotals totals, ReadLoanTotals(reader));
  Locks locks{.lent = totals.lent, .locked = {}};
  for (const wire::LoanId& id : totals.of_keys) {
    KDB_ASSIGN_OR_RETURN(const std::optional<Loan> loan, ReadLoan(reader, id));
    if (!loan) return DamageError("the record of a key lock is missing");
    locks.locked.Add(loan->keys);
  }
  return locks;
}

absl::StatusOr<std::optional<Loan>> ReadLoan(const storage::Reader& reader,
                                             const wire::LoanId& id) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(RecordKeyOf(LedgerRecord::kLoan, id), &bytes));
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

std::optional<shard::KeySet> ToKeySet(const std::optional<wire::KeyRequest>& request) {
  return request ? shard::KeySet::Parse(request->ids) : shard::KeySet();
}

absl::StatusOr<Ledger> Ledger::Load(const storage::Reader& reader) {
  Ledger ledger;
  KDB_ASSIGN_OR_RETURN(ledger.book_, ReadLoanBook(reader));
  KDB_ASSIGN_OR_RETURN(ledger.claims_, Claims::Load(reader));
  return ledger;
}

const Loan* Ledger::Find(const wire::LoanId& id) const {
  const auto loan = book_.loans.find(id);
  return loan == book_.loans.end() ? nullptr : &loan->second;
}

exec::SlotSet Ledger::SlotsOf(const wire::LoanId& id) const {
  const Loan* loan = Find(id);
  return loan == nullptr ? exec::SlotSet() : loan->slots;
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
  const std::string key = RecordKeyOf(LedgerRecord::kLoan, id);
  is_new ? writer.Insert(key, EncodeLoan(loan)) : writer.Put(key, EncodeLoan(loan));
  Step();
}

void Ledger::LendKeys(const wire::LoanId& id, const shard::KeySet& keys, int64_t now_ms,
                      storage::Overlay& writer) {
  if (keys.empty()) return;
  const Loan& loan = book_.loans[id] = {.since_ms = now_ms, .slots = {}, .keys = keys};
  book_.locked.Add(keys);
  writer.Insert(RecordKeyOf(LedgerRecord::kLoan, id), EncodeLoan(loan));
  Step();
}

void Ledger::EndLoan(const wire::LoanId& id, storage::Overlay& writer) {
  const auto loan = book_.loans.find(id);
  if (loan == book_.loans.end()) return;
  book_.lent &= ~loan->second.slots;
  if (!loan->second.keys.empty()) book_.locked = book_.locked.Without(loan->second.keys);
  book_.loans.erase(loan);
  writer.Delete(RecordKeyOf(LedgerRecord::kLoan, id));
  Step();
}

void Ledger::Decide(const wire::LoanId& id, std::span<const wire::LenderOutcome> outcomes,
                    int64_t now_ms, storage::Overlay& writer) {
  Decision& decision = book_.decisions[id];
  decision.since_ms = now_ms;
  LedgerValue value{.numbers = {static_cast<uint64_t>(now_ms)}};
  for (const auto& [lender, outcome] : outcomes) {
    decision.lenders.push_back(lender);
    value.numbers.push_back(lender);
    writer.Insert(OutcomeKey(id, lender), outcome);
  }
  writer.Insert(RecordKeyOf(LedgerRecord::kDecision, id), EncodeLedgerValue(value));
  Step();
}

void Ledger::Forget(const wire::LoanId& id, storage::Overlay& writer) {
  const auto decision = book_.decisions.find(id);
  if (decision == book_.decisions.end()) return;
  for (const uint64_t lender : decision->second.lenders) writer.Delete(OutcomeKey(id, lender));
  writer.Delete(RecordKeyOf(LedgerRecord::kDecision, id));
  book_.decisions.erase(decision);
  Step();
}

void Ledger::Claim(const wire::Claimant& claimant, const exec::SlotSet& slots,
                   const shard::KeySet& keys, int64_t now_ms, storage::Overlay& writer) {
  auto is_wanted = [&](shard::KeyId key) {
    return slots[shard::SlotOfKeyId(key)] || keys.contains(key);
  };
  shard::KeySet stuck;
  for (const auto& [_, loan] : book_.loans) {
    if (now_ms - loan.since_ms >= kStuckMs) stuck.Add(loan.keys.Where(is_wanted));
  }
  if (!stuck.empty()) {
    size_t taken = 0;
    stuck = stuck.Where([&taken](shard::KeyId) { return ++taken <= kMaxClaimedKeys; });
    return claims_.Add(claimant, {}, stuck, now_ms, writer);
  }
  keys.size() <= kMaxClaimedKeys ? claims_.Add(claimant, slots, keys, now_ms, writer)
                                 : claims_.Add(claimant, slots | keys.slots(), {}, now_ms, writer);
}

void Ledger::WriteChanged(storage::WriteBatch& batch) {
  if (!std::exchange(changed_, false)) return;
  batch.Put(LedgerKey(LedgerRecord::kTotals), EncodeLoanTotals(book_));
}

}  // namespace kdb::kv
