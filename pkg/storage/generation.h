// One generation of the write buffer (write_buffer.h): changes of single keys, and deleted ranges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "pkg/storage/deleted_ranges.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/memtable.h"

namespace kdb::storage {

// Readers share both parts. The table grows in place, and a reader ignores its later moments. The
// ranges never change: a range deletion publishes a new copy, so readers need no lock.
struct Generation {
  // The key's last change up to `moment`; a deleted range counts as one. nullptr: there was none.
  const Memtable::Change* Find(const Memtable::HashedKey& key, uint64_t moment) const {
    const Memtable::Change* change = table->Find(key, moment);
    if (ranges == nullptr) return change;
    return ranges->DeletedAfter(key.key, change == nullptr ? 0 : change->moment) ? &kGone : change;
  }
  // Shows `base` with the changes up to `moment`. `pinned` lives as long as the iterator; it or an
  // outer iterator must keep the generation alive.
  std::unique_ptr<Iterator> Over(std::unique_ptr<Iterator> base, uint64_t moment,
                                 std::string_view lower, std::string_view upper,
                                 std::shared_ptr<const void> pinned = nullptr) const {
    if (ranges != nullptr) base = ranges->Hide(std::move(base));
    return MergeIterators(std::move(base), table->NewIterator(moment, lower, upper, ranges.get()),
                          std::move(pinned));
  }
  size_t range_count() const { return ranges == nullptr ? 0 : ranges->size(); }

  static constexpr Memtable::Change kGone = {
      .older = nullptr, .moment = 0, .value = {}, .deleted = true};

  std::shared_ptr<Memtable> table;
  std::shared_ptr<const DeletedRanges> ranges = nullptr;  // null: none
};

}  // namespace kdb::storage
