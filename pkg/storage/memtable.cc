#include "pkg/storage/memtable.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <type_traits>
#include <utility>

#include "pkg/storage/key_hash.h"
#include "pkg/storage/prefetch.h"

namespace kdb::storage {
namespace {

// Of a record in the ordered set, and the memory between records.
constexpr size_t kRecordOverhead = 48;
constexpr size_t kPutAtOnce = 1024;  // of records into the order
constexpr size_t kFetchAtOnce = 32;  // of records, which lie all over the table's memory

// The memory of values of these sizes is used again. Most are pages of collections, which every
// command rewrites. Shorter values would not pay for the bookkeeping.
constexpr size_t kShortestReused = 128;
constexpr size_t kLongestReused = 2 << 10;
constexpr size_t kSizeClassBytes = 32;
// Cache lines that a look-up requests at once. The processor fetches the rest of a page itself.
constexpr size_t kLinesOfChange = 5;

bool IsReused(size_t value_size) {
  return value_size >= kShortestReused && value_size <= kLongestReused;
}
constexpr size_t SizeClassOf(size_t value_size) {
  return (value_size + kSizeClassBytes - 1) / kSizeClassBytes;
}

uint64_t BigEndianAt(std::string_view bytes, size_t at) {
  char part[sizeof(uint64_t)] = {};
  if (at < bytes.size()) std::memcpy(part, &bytes[at], std::min(sizeof(part), bytes.size() - at));
  uint64_t value = 0;
  std::memcpy(&value, part, sizeof(value));
  return __builtin_bswap64(value);
}

}  // namespace

template <typename Key>
Memtable::Ordered<Key>::Ordered(Key of)
    : first(BigEndianAt(KeyOf(of), 0)), second(BigEndianAt(KeyOf(of), sizeof(first))), key(of) {}

Memtable::HashedKey::HashedKey(std::string_view of) : key(of), hash(KeyHash()(of)) {}

void* Memtable::AllocateChange(size_t value_size, size_t* bytes) {
  if (IsReused(value_size)) {
    const size_t size_class = SizeClassOf(value_size);
    if (const Change* change = free_.empty() ? nullptr : free_[size_class]) {
      free_[size_class] = change->older;
      // The next value of this size goes there.
      PrefetchLines<Change>({&change->older, 1}, value_size / kCacheLine);
      return const_cast<Change*>(change);
    }
    value_size = size_class * kSizeClassBytes;
  }
  *bytes += sizeof(Change) + value_size;
  return memory_.allocate(sizeof(Change) + value_size);
}

// Later readers stop at the change that replaced such a value, and never follow its `older`.
void Memtable::ReuseReplaced() {
  if (replaced_.empty() || pins_.load(std::memory_order_acquire) != 0) return;
  free_.resize(SizeClassOf(kLongestReused) + 1);
  for (const Change* change : replaced_) {
    const_cast<Change*>(change)->older =
        std::exchange(free_[SizeClassOf(change->value.size())], change);
  }
  bytes_.fetch_sub(replaced_.size() * sizeof(void*), std::memory_order_relaxed);
  replaced_.clear();
}

void Memtable::Put(uint64_t moment, const HashedKey& key, std::string_view value, bool is_new) {
  Add(moment, key, value, /*deleted=*/false, is_new);
}

void Memtable::Delete(uint64_t moment, const HashedKey& key) {
  Add(moment, key, {}, /*deleted=*/true, /*is_new=*/false);
}

void Memtable::Add(uint64_t moment, const HashedKey& hashed, std::string_view value, bool deleted,
                   bool is_new) {
  static_assert(std::is_trivially_destructible_v<Record> &&
                std::is_trivially_destructible_v<Change>);
  const std::string_view key = hashed.key;
  Record* record = records_.Find(key, hashed.hash);
  const Change* older =
      record == nullptr ? nullptr : record->newest.load(std::memory_order_relaxed);
  const bool replaces = older != nullptr && !older->deleted;
  sizes_.Replace(key, deleted ? 0 : key.size() + value.size(),
                 replaces ? key.size() + older->value.size() : 0, replaces ? older->moment : 0);
  size_t bytes = 0;
  char* memory = static_cast<char*>(AllocateChange(value.size(), &bytes));
  value.copy(memory + sizeof(Change), value.size());
  const auto* change =
      new (memory) Change{older, moment, {memory + sizeof(Change), value.size()}, deleted};
  if (record != nullptr) {
    record->newest.store(change, std::memory_order_release);
    if (IsReused(value.size()) && IsReused(older->value.size())) {
      replaced_.push_back(older);
      bytes += sizeof(void*);
    }
  } else {
    memory = static_cast<char*>(memory_.allocate(sizeof(Record) + key.size()));
    key.copy(memory + sizeof(Record), key.size());
    record = new (memory) Record{change, static_cast<uint32_t>(key.size()), is_new};
    const size_t index_bytes = records_.bytes();
    records_.Add(record, hashed.hash);
    bytes += sizeof(Record) + key.size() + kRecordOverhead + records_.bytes() - index_bytes;
    MutexLock lock(mu_);
    unordered_.emplace_back(record);
  }
  // Only this thread writes it. A fetch_add would wait until the value has reached the cache.
  bytes_.store(this->bytes() + bytes, std::memory_order_relaxed);
}

const Memtable::Change* Memtable::AsOf(const Record& record, uint64_t moment) {
  const Change* change = record.newest.load(std::memory_order_acquire);
  while (change != nullptr && change->moment > moment) change = change->older;
  return change;
}

const Memtable::Change* Memtable::Find(const HashedKey& key, uint64_t moment) const {
  const Record* record = records_.Find(key.key, key.hash);
  if (record == nullptr) return nullptr;
  const Change* const newest = record->newest.load(std::memory_order_relaxed);
  PrefetchLines<Change>({&newest, 1}, kLinesOfChange);
  return AsOf(*record, moment);
}

// Each step follows a pointer that the one before has fetched.
void Memtable::Prefetch(std::vector<HashedKey>* keys) const {
  for (const HashedKey& key : *keys) PrefetchIndex(key);
  std::vector<const Record*> records;
  records.reserve(keys->size());
  std::erase_if(*keys, [&](const HashedKey& key) {
    const Record* record = records_.Guess(key.hash);
    if (record == nullptr) return false;
    __builtin_prefetch(record);
    records.push_back(record);
    return true;
  });
  for (const Record* record : records) PrefetchNewest(*record);
}

void Memtable::PrefetchNewest(const Record& record) {
  const Change* change = record.newest.load(std::memory_order_acquire);
  __builtin_prefetch(change);
  __builtin_prefetch(change + 2);  // its value
}

void Memtable::PutInOrder() const {
  MutexLock ordering(order_mu_);
  std::vector<Ordered<Record*>> records;
  {
    std::deque<Ordered<Record*>> unordered;
    {
      MutexLock lock(mu_);
      if (unordered_.empty()) return;
      unordered.swap(unordered_);
    }
    records.assign(unordered.begin(), unordered.end());
  }
  std::sort(records.begin(), records.end(), InOrder());
  for (size_t i = 0; i < records.size();) {
    MutexLock lock(mu_);
    auto place = in_order_.begin();
    for (const size_t end = std::min(i + kPutAtOnce, records.size()); i < end; ++i) {
      place = std::next(in_order_.insert(place, records[i]));
    }
  }
}

// Without the lock: readers would wait for all of it.
void Memtable::AddTo(WriteBatch& batch, Wanted wanted) const {
  PutInOrder();
  std::vector<const Record*> records;
  for (auto it = in_order_.begin(); it != in_order_.end(); records.clear()) {
    for (; it != in_order_.end() && records.size() < kFetchAtOnce; ++it) {
      __builtin_prefetch(it->key);
      records.push_back(it->key);
    }
    for (const Record* record : records) PrefetchNewest(*record);
    for (const Record* record : records) {
      const Change& newest = *record->newest.load(std::memory_order_relaxed);
      if (!wanted(record->key(), newest)) continue;
      if (!newest.deleted) {
        batch.Put(record->key(), newest.value);
      } else if (!record->is_new) {
        batch.Delete(record->key());
      }
    }
  }
}

// Reads some records at a time, so that who adds does not wait for long.
class Memtable::RecordIterator final : public ChangeIterator {
 public:
  RecordIterator(const Memtable& table, uint64_t moment, std::string_view lower,
                 std::string_view upper, const DeletedRanges* deleted)
      : table_(table), moment_(moment), lower_(lower), upper_(upper), deleted_(deleted) {}

  bool Valid() const override { return at_ < read_.size(); }
  void SeekToFirst() override { Start(/*forward=*/true, lower_, /*inclusive=*/true); }
  void SeekToLast() override {
    if (upper_.empty()) {
      Start(/*forward=*/false, std::nullopt, /*inclusive=*/true);
    } else {
      Start(/*forward=*/false, upper_, /*inclusive=*/false);
    }
  }
  void Seek(std::string_view key) override {
    Start(/*forward=*/true, std::max<std::string_view>(key, lower_), /*inclusive=*/true);
  }
  void SeekForPrev(std::string_view key) override {
    if (!upper_.empty() && key >= upper_) return SeekToLast();
    Start(/*forward=*/false, key, /*inclusive=*/true);
  }
  void Next() override { Advance(); }
  void Prev() override { Advance(); }
  std::string_view key() const override { return read_[at_].record->key(); }
  std::string_view value() const override { return read_[at_].change->value; }
  bool deleted() const override { return read_[at_].change->deleted; }

 private:
  struct Item {
    const Record* record;
    const Change* change;
  };
  static constexpr size_t kFirstRead = 8;
  static constexpr size_t kMostRead = 256;

  // From `from` on; nullopt: from the end.
  void Start(bool forward, std::optional<std::string_view> from, bool inclusive) {
    forward_ = forward;
    count_ = kFirstRead;
    Read(from, inclusive);
  }
  void Advance() {
    if (++at_ == read_.size() && last_ != nullptr) Read(last_->key(), /*inclusive=*/false);
  }
  void Read(std::optional<std::string_view> from, bool inclusive) {
    do {
      read_.clear();
      at_ = 0;
      forward_ ? ReadForward(*from, inclusive) : ReadBackward(from, inclusive);
      if (last_ != nullptr) from = last_->key();
      inclusive = false;
      count_ = std::min(2 * count_, kMostRead);
    } while (read_.empty() && last_ != nullptr);
  }
  // `last_` becomes the last record looked at; nullptr: there are no more.
  void ReadForward(std::string_view from, bool inclusive) {
    MutexLock lock(table_.mu_);
    const Ordered<std::string_view> start(from);
    auto it = inclusive ? table_.in_order_.lower_bound(start) : table_.in_order_.upper_bound(start);
    for (size_t n = 0;; ++n, ++it) {
      const bool within =
          it != table_.in_order_.end() && (upper_.empty() || it->key->key() < upper_);
      if (!Take(within ? it->key : nullptr, n)) return;
    }
  }
  void ReadBackward(std::optional<std::string_view> from, bool inclusive) {
    MutexLock lock(table_.mu_);
    auto it = table_.in_order_.end();
    if (from.has_value()) {
      const Ordered<std::string_view> start(*from);
      it = inclusive ? table_.in_order_.upper_bound(start) : table_.in_order_.lower_bound(start);
    }
    for (size_t n = 0;; ++n) {
      const bool within = it != table_.in_order_.begin() && (--it)->key->key() >= lower_;
      if (!Take(within ? it->key : nullptr, n)) return;
    }
  }
  // The nth; false: enough.
  bool Take(const Record* record, size_t n) {
    last_ = record;
    if (record == nullptr) return false;
    const Change* change = AsOf(*record, moment_);
    if (change != nullptr &&
        (deleted_ == nullptr || !deleted_->DeletedAfter(record->key(), change->moment))) {
      read_.push_back({record, change});
    }
    return n + 1 < count_;
  }

  const Memtable& table_;
  const Pin pin_{table_};
  const uint64_t moment_;
  const std::string lower_;
  const std::string upper_;
  const DeletedRanges* const deleted_;
  bool forward_ = true;
  size_t count_ = kFirstRead;  // of the next read
  std::vector<Item> read_;
  size_t at_ = 0;
  const Record* last_ = nullptr;
};

std::unique_ptr<ChangeIterator> Memtable::NewIterator(uint64_t moment, std::string_view lower,
                                                      std::string_view upper,
                                                      const DeletedRanges* deleted) const {
  PutInOrder();
  return std::make_unique<RecordIterator>(*this, moment, lower, upper, deleted);
}

}  // namespace kdb::storage
