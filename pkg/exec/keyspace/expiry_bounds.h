#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <cstdint>

#include "pkg/exec/keyspace/encoding.h"

namespace kdb::exec {

inline constexpr int64_t kNoExpiry = INT64_MAX;

// For each partition, a time before which none of its keys expires, and whether it may have
// garbage. The time says when to look for expired keys, and from where on: earlier index records
// have left tombstones, which a search from the beginning would pass again and again. The bounds
// decide no result, and are in memory only. Not thread-safe.
class ExpiryBounds {
 public:
  ExpiryBounds() {
    times_.fill(kNoExpiry);
    field_times_.fill(kNoExpiry);
  }

  int64_t of(Partition partition) const { return times_[IndexOf(partition)]; }
  // Returns when the expiry step next has work. It is slow after Found.
  int64_t earliest() {
    if (!known_) earliest_ = std::min(std::ranges::min(times_), std::ranges::min(field_times_));
    known_ = true;
    return any_garbage() ? 0 : earliest_;
  }

  // How often Lower was called, which is about once for each expiry that was set.
  uint64_t lowered() const { return lowered_; }

  // A key may expire then.
  void Lower(Partition partition, int64_t ms) {
    ++lowered_;
    times_[IndexOf(partition)] = std::min(times_[IndexOf(partition)], ms);
    earliest_ = std::min(earliest_, ms);
  }
  // No key expires before.
  void Found(Partition partition, int64_t ms) {
    times_[IndexOf(partition)] = ms;
    known_ = false;
  }

  // The fields of hashes have an index of their own, and so a bound of their own.
  int64_t of_fields(Partition partition) const { return field_times_[IndexOf(partition)]; }
  // `added` fields have got an expiry.
  void LowerFields(Partition partition, int64_t ms, uint64_t added = 0) {
    lowered_ += added;
    field_times_[IndexOf(partition)] = std::min(of_fields(partition), ms);
    earliest_ = std::min(earliest_, ms);
  }
  void FoundFields(Partition partition, int64_t ms) {
    field_times_[IndexOf(partition)] = ms;
    known_ = false;
  }

  bool garbage(Partition partition) const { return garbage_[IndexOf(partition)]; }
  bool any_garbage() const { return garbage_.any(); }
  void SetGarbage(Partition partition, bool any) { garbage_[IndexOf(partition)] = any; }

 private:
  static constexpr size_t kPartitions =
      shard::kSlots + shard::kSlots / shard::kSlotsBetweenDatabases;
  static size_t IndexOf(Partition p) {
    return p.database == 0 ? p.slot : shard::kSlots + p.database;
  }

  std::array<int64_t, kPartitions> times_{};
  std::array<int64_t, kPartitions> field_times_{};
  std::bitset<kPartitions> garbage_;
  int64_t earliest_ = kNoExpiry;
  bool known_ = true;
  uint64_t lowered_ = 0;
};

}  // namespace kdb::exec
