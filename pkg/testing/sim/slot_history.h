// The model that restores are compared with: what each slot held at each moment of a run.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/shard/slot.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

// A digest of each slot's records; 0 for a slot without any.
using SlotDigests = std::array<uint64_t, shard::kSlots>;

// It knows nothing of groups, epochs or marks. Not thread-safe.
class SlotHistory {
 public:
  using Time = testing::SimLoop::Duration;

  // The digest of a lent slot. It fits any state: a restore applies a decision before the lender.
  static constexpr uint64_t kLent = UINT64_MAX;

  // The group that serves the slot has written it. Times do not go back.
  void Note(shard::Slot slot, Time time, uint64_t digest);
  // Returns why `state` is not that of a single moment in [from, to], or nothing if it is.
  std::string Compare(const SlotDigests& state, Time from, Time to) const;

 private:
  struct Change {
    Time time{0};
    uint64_t digest = 0;
  };

  uint64_t DigestAt(shard::Slot slot, Time time) const;

  std::vector<std::vector<Change>> changes_ = std::vector<std::vector<Change>>(shard::kSlots);
};

}  // namespace kdb::sim
