// Changes of an engine's records in memory, of one moment after the other: a generation of the
// write buffer (write_buffer.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <memory_resource>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "pkg/base/mutex.h"
#include "pkg/storage/buffered_sizes.h"
#include "pkg/storage/deleted_ranges.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/huge_pages.h"
#include "pkg/storage/key_index.h"
#include "pkg/storage/merged_iterator.h"

namespace kdb::storage {

// Thread-safe; one thread adds. No key is taken out, but the memory of replaced values is used
// again. So a reader holds a Pin for as long as it uses its moment, or a change that it has found.
class Memtable {
 public:
  // A key and its hash, for look-ups in more than one table.
  struct HashedKey {
    explicit HashedKey(std::string_view of);

    std::string_view key;
    size_t hash;
  };
  struct Change {
    const Change* older;
    uint64_t moment;
    std::string_view value;
    bool deleted;
  };

  // The table outlives it.
  class Pin {
   public:
    explicit Pin(const Memtable& table) : pins_(table.pins_) {
      pins_.fetch_add(1, std::memory_order_relaxed);
    }
    Pin(const Pin& other) : pins_(other.pins_) { pins_.fetch_add(1, std::memory_order_relaxed); }
    Pin& operator=(const Pin&) = delete;
    ~Pin() { pins_.fetch_sub(1, std::memory_order_release); }

   private:
    std::atomic<size_t>& pins_;
  };

  // `expected`: about so many keys will come.
  explicit Memtable(size_t expected = 0) : records_(expected), bytes_(records_.bytes()) {}

  // Moments never go down. `is_new`: no engine below holds the key.
  void Put(uint64_t moment, const HashedKey& key, std::string_view value, bool is_new);
  void Delete(uint64_t moment, const HashedKey& key);
  // If there is no Pin, later changes may overwrite the values that were replaced so far. The
  // caller ensures that every reader of an earlier moment than the last has made its Pin by now.
  void ReuseReplaced();

  // The last change up to `moment`; nullptr: there was none.
  const Change* Find(const HashedKey& key, uint64_t moment) const;
  // What Find of these keys reads comes into the processor's caches. Removes from `keys` most of
  // those that the table has.
  void Prefetch(std::vector<HashedKey>* keys) const;
  // The same of the first thing that Put or Delete reads.
  void PrefetchIndex(const HashedKey& key) const { records_.Prefetch(key.hash); }
  // These fetch the next two things. Each follows a pointer that the one before has fetched.
  void PrefetchRecord(const HashedKey& key) const { __builtin_prefetch(records_.Guess(key.hash)); }
  void PrefetchChange(const HashedKey& key) const {
    if (const Record* record = records_.Guess(key.hash)) PrefetchNewest(*record);
  }
  // Skips changes that `deleted`, if not null, has deleted since. It and the table must outlive the
  // iterator, which has a Pin of its own.
  std::unique_ptr<ChangeIterator> NewIterator(uint64_t moment, std::string_view lower,
                                              std::string_view upper,
                                              const DeletedRanges* deleted) const;
  // Adds the last change of each key for which `wanted` holds, in the order of keys; none of a key
  // that came and went. Nobody adds to the table meanwhile.
  using Wanted = absl::FunctionRef<bool(std::string_view key, const Change& newest)>;
  void AddTo(WriteBatch& batch, Wanted wanted) const ABSL_NO_THREAD_SAFETY_ANALYSIS;

  // Of memory.
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  // For who adds.
  size_t keys() const { return records_.size(); }
  // Put and Delete keep them. The caller adds its range deletions.
  BufferedSizes& sizes() { return sizes_; }

 private:
  // Its key follows it in memory, so that who finds it reads as few cache lines as can be.
  struct Record {
    std::atomic<const Change*> newest;
    uint32_t key_size;
    bool is_new;

    std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_size}; }
  };
  static std::string_view KeyOf(std::string_view key) { return key; }
  static std::string_view KeyOf(const Record* record) { return record->key(); }
  // Most keys are ordered by their first bytes, without a look at the record.
  template <typename Key>
  struct Ordered {
    explicit Ordered(Key of);

    uint64_t first;
    uint64_t second;
    Key key;
  };
  struct InOrder {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const {
      if (a.first != b.first) return a.first < b.first;
      if (a.second != b.second) return a.second < b.second;
      return KeyOf(a.key) < KeyOf(b.key);
    }
  };
  class RecordIterator;

  void Add(uint64_t moment, const HashedKey& hashed, std::string_view value, bool deleted,
           bool is_new);
  // All records that there are. Who adds does not wait for it.
  void PutInOrder() const;
  // Returns memory for a change with a value of this size, and adds new memory to `*bytes`.
  void* AllocateChange(size_t value_size, size_t* bytes);
  static void PrefetchNewest(const Record& record);
  static const Change* AsOf(const Record& record, uint64_t moment);

  mutable Mutex order_mu_;  // of PutInOrder; taken before mu_
  mutable Mutex mu_;
  // Those of unordered_ follow when somebody asks for the order: a sorted insert costs far less.
  mutable absl::btree_set<Ordered<Record*>, InOrder> in_order_ ABSL_GUARDED_BY(mu_);
  mutable std::deque<Ordered<Record*>> unordered_ ABSL_GUARDED_BY(mu_);

  // Of records, changes and their bytes: given back as a whole. Used by who adds.
  std::pmr::monotonic_buffer_resource memory_{64 << 10, HugePages()};
  std::deque<const Change*> replaced_;  // only pinned readers may still need them
  std::vector<const Change*> free_;     // a list for each size class, linked by `older`
  mutable std::atomic<size_t> pins_ = 0;
  KeyIndex<Record> records_;
  std::atomic<size_t> bytes_ = 0;
  BufferedSizes sizes_;
};

}  // namespace kdb::storage
