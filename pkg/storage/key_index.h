// Finds records by their keys without a lock, while one thread adds: readers and the writer of a
// memtable would otherwise wait for each other at every look-up.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <memory_resource>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/storage/huge_pages.h"

namespace kdb::storage {

// Open addressing with linear probing, half full at most. A Record has a constant key(). Nothing is
// taken out, and tables that were outgrown stay for those who read them. The next table is cleared
// and filled a little with each record: at once, a large one would stop the writer for 100 ms.
template <typename Record>
class KeyIndex {
 public:
  // `expected` records are added without growth.
  explicit KeyIndex(size_t expected) {
    size_t count = kFewestSlots;
    while (GrowsAt(count) < expected) count *= 2;
    BeginTable(count);
    next_->Clear(count);
    Publish();
  }

  // Thread-safe; nullptr: there is none.
  Record* Find(std::string_view key, size_t hash) const {
    const Slots& slots = *slots_.load(std::memory_order_acquire);
    for (size_t at = hash;; ++at) {
      const Slot& slot = slots[at & (slots.size() - 1)];
      Record* record = slot.record.load(std::memory_order_acquire);
      if (record == nullptr || (slot.hash == hash && record->key() == key)) return record;
    }
  }

  // For a Find that follows: its first slot; then, from that slot, what it will mostly find.
  void Prefetch(size_t hash) const { __builtin_prefetch(&First(hash)); }
  const Record* Guess(size_t hash) const {
    const Slot& slot = First(hash);
    const Record* record = slot.record.load(std::memory_order_acquire);
    return record != nullptr && slot.hash == hash ? record : nullptr;
  }

  // Of a key that is not there yet. One thread at a time, as the next two.
  void Add(Record* record, size_t hash) {
    Slots& slots = *tables_.back();
    if (Place(slots, record, hash) < copied_) Place(*next_, record, hash);
    if (++size_ > GrowsAt(slots.size())) GrowALittle();
  }
  size_t size() const { return size_; }
  // Of memory, beyond the smallest index.
  size_t bytes() const { return (slots_held_ - kFewestSlots) * sizeof(Slot); }

 private:
  static constexpr size_t kFewestSlots = 256;
  static constexpr size_t kSlotsAtOnce = 64;  // that are cleared or copied for one record
  struct Slot {
    size_t hash = 0;  // written before `record`
    std::atomic<Record*> record = nullptr;
  };
  // A power of two of them. Their memory is not touched until they are cleared.
  class Slots {
   public:
    explicit Slots(size_t size) : size_(size), slots_(Allocator(HugePages()).allocate(size)) {}
    ~Slots() { Allocator(HugePages()).deallocate(slots_, size_); }
    Slots(const Slots&) = delete;
    Slots& operator=(const Slots&) = delete;

    size_t size() const { return size_; }
    bool cleared() const { return cleared_ == size_; }
    void Clear(size_t count) {
      std::uninitialized_value_construct_n(slots_ + cleared_, count);
      cleared_ += count;
    }
    Slot& operator[](size_t at) const { return slots_[at]; }

   private:
    using Allocator = std::pmr::polymorphic_allocator<Slot>;

    const size_t size_;
    Slot* const slots_;
    size_t cleared_ = 0;
  };

  const Slot& First(size_t hash) const {
    const Slots& slots = *slots_.load(std::memory_order_acquire);
    return slots[hash & (slots.size() - 1)];
  }
  // Records, so that the next table is ready when this one is half full.
  static size_t GrowsAt(size_t slots) { return slots / 2 - 3 * slots / kSlotsAtOnce; }
  // Returns where.
  static size_t Place(Slots& slots, Record* record, size_t hash) {
    size_t at = hash & (slots.size() - 1);
    while (slots[at].record.load(std::memory_order_relaxed) != nullptr) {
      at = (at + 1) & (slots.size() - 1);
    }
    slots[at].hash = hash;
    slots[at].record.store(record, std::memory_order_release);
    return at;
  }
  void BeginTable(size_t count) {
    next_ = std::make_unique<Slots>(count);
    slots_held_ += count;
  }
  void GrowALittle() {
    const Slots& slots = *tables_.back();
    if (next_ == nullptr) BeginTable(2 * slots.size());
    if (!next_->cleared()) return next_->Clear(kSlotsAtOnce);
    for (const size_t end = copied_ + kSlotsAtOnce; copied_ < end; ++copied_) {
      Record* record = slots[copied_].record.load(std::memory_order_relaxed);
      if (record != nullptr) Place(*next_, record, slots[copied_].hash);
    }
    if (copied_ == slots.size()) Publish();
  }
  void Publish() {
    slots_.store(next_.get(), std::memory_order_release);
    tables_.push_back(std::move(next_));
    copied_ = 0;
  }

  std::atomic<const Slots*> slots_ = nullptr;  // the newest of tables_
  std::vector<std::unique_ptr<Slots>> tables_;
  std::unique_ptr<Slots> next_;  // null: none is being made
  size_t copied_ = 0;            // slots of the newest table whose records are in next_
  size_t size_ = 0;
  size_t slots_held_ = 0;
};

}  // namespace kdb::storage
