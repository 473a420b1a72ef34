#include "pkg/storage/overlay.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/base/check.h"
#include "pkg/base/mutant.h"
#include "pkg/storage/deleted_ranges.h"
#include "pkg/storage/key_hash.h"
#include "pkg/storage/merged_iterator.h"

namespace kdb::storage {
namespace {

struct Entry {
  std::string key;
  std::string value;
  bool deleted = false;
  bool in_base = true;  // perhaps
  uint64_t mark = 0;    // the number of the meter at its last change
  // The same, but range deletions do not set it: they meet only entries that are not written yet.
  uint64_t counted = 0;
  uint64_t saved = 0;  // the newest savepoint that knows what it was
};

// Entries by key, for iterators.
using SortedEntries = std::map<std::string_view, const Entry*>;

// The first iterators of a batch sort only their own range. A step of expiry or eviction needs no
// more, and often follows thousands of writes.
constexpr size_t kIteratorsBeforeSort = 2;

constexpr size_t kEntryBytes = 128;  // an Entry, and its place in the index
constexpr size_t kSpareValueBytes = 256;

// A string keeps its capacity, which no meter counts. A script that sets and deletes large values
// in turn would otherwise keep the memory of them all.
void AssignValue(std::string& to, std::string_view value) {
  if (to.capacity() > 2 * value.size() + kSpareValueBytes) {
    std::string(value).swap(to);
  } else {
    to = value;
  }
}

// What a savepoint needs to go back: entries that are older than it, as they were.
struct Savepoint {
  struct Before {
    Entry* entry;
    std::string value;
    bool deleted;
    uint64_t mark;
    uint64_t counted;
  };
  std::vector<Before> changed;
  std::optional<DeletedRanges> ranges;  // nullopt: they are as they were
  size_t entries = 0;
  size_t bytes = 0;
  size_t value_bytes = 0;  // these three are the meter's
  size_t record_bytes = 0;
  size_t records = 0;
};

// The overlay's own changes within [lower, upper).
class EntryIterator final : public ChangeIterator {
 public:
  EntryIterator(const SortedEntries& entries, std::string_view lower, std::string_view upper)
      : begin_(entries.lower_bound(lower)),
        end_(upper.empty() ? entries.end() : entries.lower_bound(std::max(lower, upper))),
        at_(end_),
        entries_(entries) {}

  bool Valid() const override { return at_ != end_; }
  void SeekToFirst() override { at_ = begin_; }
  void SeekToLast() override { StepBackFrom(end_); }
  void Seek(std::string_view key) override { at_ = Clamp(entries_.lower_bound(key)); }
  void SeekForPrev(std::string_view key) override {
    StepBackFrom(Clamp(entries_.upper_bound(key)));
  }
  void Next() override { ++at_; }
  void Prev() override { StepBackFrom(at_); }
  std::string_view key() const override { return at_->first; }
  std::string_view value() const override { return at_->second->value; }
  bool deleted() const override { return at_->second->deleted; }

 private:
  using It = SortedEntries::const_iterator;

  It Clamp(It it) const {
    if (begin_ == end_) return end_;
    if (it == entries_.end() || (end_ != entries_.end() && it->first >= end_->first)) return end_;
    return it->first < begin_->first ? begin_ : it;
  }
  void StepBackFrom(It it) { at_ = it == begin_ ? end_ : std::prev(it); }

  const It begin_;
  const It end_;
  It at_;
  const SortedEntries& entries_;
};

}  // namespace

class Overlay::Impl {
 public:
  explicit Impl(const Reader& base) : base_(base) {}

  void Put(std::string_view key, std::string_view value, bool in_base) {
    Entry& entry = EntryOf(key, in_base);
    Count(entry, value.size());
    CountRecord(entry);
    AssignValue(entry.value, value);
    entry.deleted = false;
  }
  void Delete(std::string_view key) {
    Entry& entry = EntryOf(key, true);
    Delete(entry);
    CountRecord(entry);
  }
  void Delete(Entry& entry) {
    Count(entry, 0);
    AssignValue(entry.value, "");
    entry.deleted = true;
  }
  void DeleteRange(std::string_view begin, std::string_view end) {
    if (begin >= end) return;
    if (savepoint_ && !savepoint_->ranges) savepoint_->ranges = ranges_;
    Sort();
    for (auto it = sorted_.lower_bound(begin); it != sorted_.end() && it->first < end; ++it) {
      Delete(*by_key_.find(it->first)->second);
    }
    ranges_.Add(begin, end);
  }
  // The ranges first: what was put into one is newer.
  void AddTo(WriteBatch& batch, bool lends) const {
    ranges_.AddTo(batch);
    batch.SetBorrowing(lends);
    for (const Entry& entry : entries_) {
      if (!entry.deleted) {
        entry.in_base ? batch.Put(entry.key, entry.value) : batch.Insert(entry.key, entry.value);
      } else if (entry.in_base) {
        batch.Delete(entry.key);
      }
    }
    batch.SetBorrowing(false);
  }
  void Attach(Meter* meter) {
    ++mark_;
    meter_ = meter;
  }
  void Detach(const Meter* meter) {
    if (meter_ == meter) meter_ = nullptr;
  }
  const Meter& meter() const {
    KDB_CHECK(meter_ != nullptr, "the overlay has no meter");
    return *meter_;
  }
  void SetSavepoint() {
    ++savepoints_;
    savepoint_.emplace();
    savepoint_->entries = entries_.size();
    savepoint_->bytes = bytes_;
    if (meter_ == nullptr) return;
    savepoint_->value_bytes = meter_->value_bytes_;
    savepoint_->record_bytes = meter_->record_bytes_;
    savepoint_->records = meter_->records_;
  }
  void RollBack() {
    for (Savepoint::Before& before : savepoint_->changed) {
      before.entry->value = std::move(before.value);
      before.entry->deleted = before.deleted;
      before.entry->mark = before.mark;
      before.entry->counted = before.counted;
    }
    while (entries_.size() > savepoint_->entries) DropNewest();
    if (savepoint_->ranges) ranges_ = *std::move(savepoint_->ranges);
    bytes_ = savepoint_->bytes;
    if (meter_ != nullptr) {
      meter_->value_bytes_ = savepoint_->value_bytes;
      meter_->record_bytes_ = savepoint_->record_bytes;
      meter_->records_ = savepoint_->records;
    }
    SetSavepoint();
  }
  void ReleaseSavepoint() { savepoint_.reset(); }
  size_t bytes() const { return bytes_; }
  void Clear() {
    savepoint_.reset();
    bytes_ = 0;
    iterators_ = 0;
    if (empty()) return;
    by_key_.clear();
    sorted_.clear();
    entries_.clear();
    sorted_entries_ = 0;
    ranges_.Clear();
  }

  void Prefetch(std::span<const std::string_view> keys) const { base_.Prefetch(keys); }
  absl::StatusOr<bool> Get(std::string_view key, std::string* value) {
    absl::StatusOr<bool> found = Find(key, value);
    if (meter_ != nullptr && found.ok() && *found) meter_->bytes_read_ += value->size();
    return found;
  }
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const {
    if (auto it = by_key_.find(key); it != by_key_.end()) {
      if (it->second->deleted) return std::nullopt;
      return FirstByteOf(it->second->value);
    }
    if (!ranges_.empty() && ranges_.Contains(key)) return std::nullopt;
    return base_.FirstByte(key);
  }
  std::unique_ptr<Iterator> NewIterator(std::string_view lower, std::string_view upper) {
    std::unique_ptr<Iterator> base = base_.NewIterator(lower, upper);
    if (empty()) return base;
    base = ranges_.Hide(std::move(base));
    if (++iterators_ <= kIteratorsBeforeSort) {
      const auto within = std::make_shared<SortedEntries>(SortRange(lower, upper));
      return MergeIterators(std::move(base), std::make_unique<EntryIterator>(*within, lower, upper),
                            within);
    }
    Sort();
    return MergeIterators(std::move(base), std::make_unique<EntryIterator>(sorted_, lower, upper));
  }

 private:
  bool empty() const { return entries_.empty() && ranges_.empty(); }

  absl::StatusOr<bool> Find(std::string_view key, std::string* value) {
    if (auto it = by_key_.find(key); it != by_key_.end()) {
      if (it->second->deleted) return false;
      *value = it->second->value;
      return true;
    }
    if (!ranges_.empty() && ranges_.Contains(key)) return false;
    return base_.Get(key, value);
  }

  // `in_base`: of a new one.
  Entry& EntryOf(std::string_view key, bool in_base) {
    const auto it = by_key_.lazy_emplace(key, [&](const auto& construct) {
      Entry& entry = entries_.emplace_back();
      entry.key = key;
      entry.in_base = in_base;
      entry.saved = savepoints_;
      bytes_ += kEntryBytes + key.size();
      construct(std::string_view(entry.key), &entry);
    });
    return *it->second;
  }
  // Before its value changes to one of `bytes`.
  void Count(Entry& entry, size_t bytes) {
    bytes_ += bytes - entry.value.size();
    if (meter_ != nullptr) {
      meter_->value_bytes_ += bytes - (entry.mark == mark_ ? entry.value.size() : 0);
    }
    if (savepoint_ && entry.saved != savepoints_) {
      savepoint_->changed.push_back(
          {&entry, std::move(entry.value), entry.deleted, entry.mark, entry.counted});
      entry.saved = savepoints_;
    }
    entry.mark = mark_;
  }
  void CountRecord(Entry& entry) {
    const uint64_t counted = std::exchange(entry.counted, mark_);
    if (counted == mark_ || meter_ == nullptr) return;
    if (counted != 0 && KDB_MUTANT(record_counts_once_per_round)) return;
    meter_->record_bytes_ += entry.key.size() + kRecordBytes;
    ++meter_->records_;
  }
  void DropNewest() {
    const Entry& newest = entries_.back();
    if (sorted_entries_ == entries_.size()) {
      sorted_.erase(newest.key);
      --sorted_entries_;
    }
    by_key_.erase(newest.key);
    entries_.pop_back();
  }
  SortedEntries SortRange(std::string_view lower, std::string_view upper) const {
    SortedEntries within;
    for (const Entry& entry : entries_) {
      if (entry.key >= lower && (upper.empty() || entry.key < upper))
        within.emplace(entry.key, &entry);
    }
    return within;
  }
  // Most batches are never iterated over, so the order is made only when someone asks.
  void Sort() {
    for (; sorted_entries_ < entries_.size(); ++sorted_entries_) {
      const Entry& entry = entries_[sorted_entries_];
      sorted_.emplace(entry.key, &entry);
    }
  }

  const Reader& base_;
  std::deque<Entry> entries_;  // a deque does not move them: the maps point into it
  absl::flat_hash_map<std::string_view, Entry*, KeyHash> by_key_;
  SortedEntries sorted_;  // of the first sorted_entries_
  size_t sorted_entries_ = 0;
  size_t iterators_ = 0;
  size_t bytes_ = 0;
  Meter* meter_ = nullptr;
  uint64_t mark_ = 0;  // numbers the meters
  DeletedRanges ranges_;
  std::optional<Savepoint> savepoint_;
  uint64_t savepoints_ = 0;  // so many were set
};

Overlay::Meter::Meter(Overlay& overlay) : overlay_(overlay) { overlay_.impl_->Attach(this); }
Overlay::Meter::~Meter() { overlay_.impl_->Detach(this); }

Overlay::Overlay(const Reader& base) : impl_(std::make_unique<Impl>(base)) {}
Overlay::~Overlay() = default;

void Overlay::Put(std::string_view key, std::string_view value) {
  impl_->Put(key, value, /*in_base=*/true);
}
void Overlay::Insert(std::string_view key, std::string_view value) {
  impl_->Put(key, value, /*in_base=*/false);
}
void Overlay::Delete(std::string_view key) { impl_->Delete(key); }
void Overlay::DeleteRange(std::string_view begin, std::string_view end) {
  impl_->DeleteRange(begin, end);
}
void Overlay::AddTo(WriteBatch& batch) const { impl_->AddTo(batch, /*lends=*/false); }
void Overlay::LendTo(WriteBatch& batch) const { impl_->AddTo(batch, /*lends=*/true); }
size_t Overlay::bytes() const { return impl_->bytes(); }
const Overlay::Meter& Overlay::meter() const { return impl_->meter(); }
void Overlay::SetSavepoint() { impl_->SetSavepoint(); }
void Overlay::RollBack() { impl_->RollBack(); }
void Overlay::ReleaseSavepoint() { impl_->ReleaseSavepoint(); }
void Overlay::Clear() { impl_->Clear(); }
absl::StatusOr<bool> Overlay::Get(std::string_view key, std::string* value) const {
  return impl_->Get(key, value);
}
absl::StatusOr<std::optional<char>> Overlay::FirstByte(std::string_view key) const {
  return impl_->FirstByte(key);
}
void Overlay::Prefetch(std::span<const std::string_view> keys) const { impl_->Prefetch(keys); }
std::unique_ptr<Iterator> Overlay::NewIterator(std::string_view lower,
                                               std::string_view upper) const {
  return impl_->NewIterator(lower, upper);
}

}  // namespace kdb::storage
