// BorrowedReader's part in KEYS, SCAN, DBSIZE and RANDOMKEY.
#include <algorithm>
#include <iterator>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/borrowed_reader.h"
#include "pkg/kv/loans/records.h"

namespace kdb::kv {
namespace {

std::string WantedPrefix(exec::Partition partition, std::string_view prefix) {
  std::string key;
  exec::HeadKey(partition, prefix.substr(0, wire::kMaxPrefixBytes), &key);
  return key;
}

// A slot's totals come with any of its records. If it has two databases, this one tells them apart.
std::string RecordForCounts(shard::Slot slot) {
  std::string key;
  if (const uint8_t database = shard::DatabaseIn(slot); database != 0) {
    exec::RecordPrefix({slot, database}, exec::RecordKind::kDatabase, &key);
  } else {
    exec::GarbageKey(slot, 0, &key);
  }
  return key;
}

// Returns how many slots a scan reads ahead, once `listed` slots have brought `names`. Beyond a few
// thousand, the names should at most double, and take at most half of the room that is left.
size_t SlotsAhead(size_t listed, size_t names) {
  constexpr size_t kGrowth = 8;
  constexpr size_t kFewNames = 4096;
  constexpr size_t kNamesOfRound = 200'000;  // the proxy's limit; here it belongs to the level
  const size_t room = kNamesOfRound - std::min(names, kNamesOfRound);
  const size_t more = std::min(std::max(names, kFewNames), room / 2);
  return std::min(kGrowth * listed, more * listed / std::max<size_t>(names, 1));
}

}  // namespace

void BorrowedReader::AddPrefix(const wire::Want& want) {
  std::string key;
  exec::HeadKey({want.slot, want.database}, want.key, &key);
  if (want.kind == wire::WantKind::kMatches) {
    patterns_.insert(std::move(key));
    return;
  }
  if (IsListed(key)) return;
  auto longer = std::next(prefixes_.insert(key).first);
  while (longer != prefixes_.end() && longer->starts_with(key)) longer = prefixes_.erase(longer);
}

bool BorrowedReader::IsListed(std::string_view key) const {
  const auto after = prefixes_.upper_bound(key);
  return after != prefixes_.begin() && key.starts_with(*std::prev(after));
}

// A prefix is better if it selects the same keys, because it also tells which keys are absent.
std::optional<BorrowedReader::Missed> BorrowedReader::LackOf(exec::Partition partition,
                                                             const exec::NameFilter& names) const {
  std::string key = WantedPrefix(partition, names.prefix);
  if (IsListed(key)) return std::nullopt;
  std::string_view rest = names.pattern;
  if (rest.starts_with(names.prefix)) rest.remove_prefix(names.prefix.size());
  if (!allows_patterns_ || rest == "*" || names.pattern.size() > wire::kMaxPrefixBytes) {
    return Missed{op_, std::move(key), Scope::kPrefix};
  }
  key = WantedPrefix(partition, names.pattern);
  if (patterns_.contains(key)) return std::nullopt;
  return Missed{op_, std::move(key), Scope::kPattern};
}

void BorrowedReader::MissSlot(shard::Slot slot) { NoteMiss(op_, RecordForCounts(slot)); }

absl::StatusOr<bool> BorrowedReader::NeedCounts(shard::SlotSpan slots) {
  bool known = true;
  for (shard::Slot slot = slots.first; slot < slots.end; ++slot) {
    const std::string key = RecordForCounts(slot);
    if (held_[slot] || borrowed_.contains(key)) continue;
    known = false;
    KDB_RETURN_IF_ERROR(Miss(key));
  }
  return NeedHomes(slots, known);
}

absl::StatusOr<bool> BorrowedReader::NeedNames(shard::SlotSpan slots, uint8_t database,
                                               const exec::NameFilter& names) {
  bool known = true;
  for (shard::Slot slot = slots.first; slot < slots.end; ++slot) {
    if (held_[slot] || KDB_MUTANT(prefix_skips_lender)) continue;
    const std::optional<Missed> lack = LackOf({slot, database}, names);
    if (!lack) continue;
    known = false;
    KDB_RETURN_IF_ERROR(Miss(lack->key, lack->scope));
  }
  return NeedHomes(slots, known);
}

// Under load, some slot of the home is always held by another round. A miss of all of them makes
// the next attempt name them, so that it can claim them together.
absl::StatusOr<bool> BorrowedReader::NeedHomes(shard::SlotSpan slots, bool known) {
  bool busy = false;
  for (shard::Slot slot = slots.first; slot < slots.end; ++slot) busy |= lent_[slot];
  for (shard::Slot slot = slots.first; slot < slots.end; ++slot) {
    if (!held_[slot]) continue;
    if (busy) KDB_RETURN_IF_ERROR(Miss(RecordForCounts(slot)));
    if (known) touched_.set(slot);
  }
  return known && !busy;
}

// One page of a large database needs one slot. A whole scan of a small one misses in five runs.
void BorrowedReader::ScanAhead(exec::Partition partition, const exec::NameFilter& names) {
  const shard::SlotSpan slots = shard::SlotsOfPrefix(names.prefix, partition.database);
  // An error only says that the list of misses is full. The run has missed, and keeps nothing.
  if (lent_[partition.slot]) return NeedHomes(slots, /*known=*/false).IgnoreError();
  size_t listed = 0;
  for (shard::Slot slot = slots.first; slot < slots.end; ++slot) {
    if (!LackOf({slot, partition.database}, names)) ++listed;
  }
  size_t left = SlotsAhead(listed, SortedHeads().size());
  for (shard::Slot slot = partition.slot; slot < slots.end && left > 0; ++slot) {
    if (slot == partition.slot || held_[slot]) continue;
    const std::optional<Missed> lack = LackOf({slot, partition.database}, names);
    if (!lack) continue;
    NoteMiss(op_, lack->key, lack->scope);
    --left;
  }
}

std::unique_ptr<storage::Iterator> BorrowedReader::NewIterator(std::string_view lower,
                                                               std::string_view upper) const {
  if (!walks() || lower.size() < exec::kKeyPrefixBytes) return RefuseIteration();
  const exec::RecordKind kind = exec::KindOfRecord(lower);
  const bool of_heads = kind == exec::RecordKind::kHead;
  std::string end;
  exec::RecordEnd(PartitionOfRecord(lower), kind, &end);
  if (upper != end || (!of_heads && kind != exec::RecordKind::kScan)) return RefuseIteration();
  if (IsHomes(lower)) return IterateHome(home_.NewIterator(lower, upper), home_status_);
  return IterateBorrowed(of_heads ? SortedHeads() : ScanIndex(), lower, upper);
}

const std::vector<RecordView>& BorrowedReader::SortedHeads() const {
  if (sorted_heads_) return *sorted_heads_;
  std::vector<RecordView>& heads = sorted_heads_.emplace();
  for (const auto& [key, bytes] : borrowed_) {
    if (bytes && exec::KindOfRecord(key) == exec::RecordKind::kHead)
      heads.emplace_back(key, *bytes);
  }
  for (const auto& [key, bytes] : stubs_) {
    if (!borrowed_.contains(key)) heads.emplace_back(key, bytes);
  }
  std::ranges::sort(heads, {}, &RecordView::first);
  return heads;
}

// All groups have one seed, so a cursor means the same here as at the lender.
const std::vector<RecordView>& BorrowedReader::ScanIndex() const {
  if (scan_index_) return *scan_index_;
  std::string record;
  for (const auto& [key, bytes] : SortedHeads()) {
    const std::string_view name = key.substr(exec::kKeyPrefixBytes);
    exec::ScanKey(PartitionOfRecord(key), exec::Hash48(*hash_seed_, name), name, &record);
    scan_keys_ += record;
  }
  std::vector<RecordView>& index = scan_index_.emplace();
  std::string_view rest = scan_keys_;
  for (const auto& [key, bytes] : SortedHeads()) {
    const size_t size = key.size() - exec::kKeyPrefixBytes + exec::kScanPrefixBytes;
    index.emplace_back(rest.substr(0, size), std::string_view());
    rest.remove_prefix(size);
  }
  std::ranges::sort(index, {}, &RecordView::first);
  return index;
}

}  // namespace kdb::kv
