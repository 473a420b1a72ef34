// The model that restores are compared with: what each slot held at each moment of a run.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pkg/shard/key_set.h"
#include "pkg/shard/slot.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

struct SlotDigest {
  uint64_t all = 0;  // of every record; 0 for a slot without any
  // Of the head and the index records of each key in database 0. A write changes the head's rev.
  std::map<shard::KeyId, uint64_t> keys = {};

  uint64_t OfKey(shard::KeyId key) const { return keys.contains(key) ? keys.at(key) : 0; }
};
using SlotDigests = std::array<SlotDigest, shard::kSlots>;

// The locks in one slot.
struct SlotLocks {
  bool whole = false;
  std::vector<shard::KeyId> keys = {};

  bool any() const { return whole || !keys.empty(); }
  friend bool operator==(const SlotLocks&, const SlotLocks&) = default;
};

// It knows nothing of groups, epochs or marks. Not thread-safe.
class SlotHistory {
 public:
  using Time = testing::SimLoop::Duration;

  // The group that serves the slot has written it. Times do not go back. A locked key or slot fits
  // any state, because a restore applies a decision before the lender does.
  void Note(shard::Slot slot, Time time, const SlotDigest& digest, const SlotLocks& locks = {});
  // Returns why `state` is not that of a single moment in [from, to], or nothing if it is.
  std::string Compare(const SlotDigests& state, Time from, Time to) const;

 private:
  struct Change {
    Time time{0};
    SlotLocks locks = {};
    uint64_t digest = 0;  // of what is not locked
  };

  const Change& StateAt(shard::Slot slot, Time time) const;

  Change empty_;
  std::vector<std::vector<Change>> changes_ = std::vector<std::vector<Change>>(shard::kSlots);
};

}  // namespace kdb::sim
