#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "pkg/shard/slot.h"

namespace kdb::exec {

inline constexpr int64_t kNoExpiry = INT64_MAX;

// For each slot a time before which none of its keys expires: when to look for expired ones, and
// from where on. What expired or was given another time has left tombstones until a compaction,
// which a look from the slot's beginning would pass again and again. It decides no result: in
// memory only. Not thread-safe.
class ExpiryBounds {
 public:
  ExpiryBounds() { slots_.fill(kNoExpiry); }

  int64_t of(shard::Slot slot) const { return slots_[slot]; }
  // Of all slots. Dear after Found.
  int64_t earliest() {
    if (!known_) earliest_ = *std::min_element(slots_.begin(), slots_.end());
    known_ = true;
    return earliest_;
  }

  // How often Lower was called, which is about once for each expiry that was set.
  uint64_t lowered() const { return lowered_; }

  // A key may expire then.
  void Lower(shard::Slot slot, int64_t ms) {
    ++lowered_;
    slots_[slot] = std::min(slots_[slot], ms);
    earliest_ = std::min(earliest_, ms);
  }
  // No key expires before.
  void Found(shard::Slot slot, int64_t ms) {
    slots_[slot] = ms;
    known_ = false;
  }

 private:
  std::array<int64_t, shard::kSlots> slots_{};
  int64_t earliest_ = kNoExpiry;
  bool known_ = true;
  uint64_t lowered_ = 0;
};

}  // namespace kdb::exec
