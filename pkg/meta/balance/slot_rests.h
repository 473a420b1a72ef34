// Times the rest of slots that have moved. The log has no clock, so a leader counts from when it
// first saw a slot's epoch, and logs up to which epoch the rests are over. A change of leader can
// make a rest longer, but never shorter.
#pragma once

#include <array>
#include <cstdint>

#include "pkg/base/clock.h"
#include "pkg/shard/rebalance.h"
#include "proto/catalog.pb.h"

namespace kdb::meta {

// Not thread-safe.
class SlotRests {
 public:
  struct Rests {
    shard::SlotMask resting;
    uint64_t rested_epoch = 0;  // to be logged; 0: nothing is new
  };

  explicit SlotRests(Clock::Duration rest) : rest_(rest) {}

  Rests Follow(const catalog::Catalog& catalog, SteadyTime now);

 private:
  struct Seen {
    uint64_t epoch = 0;
    SteadyTime since;
  };

  const Clock::Duration rest_;
  std::array<Seen, shard::kSlots> seen_{};
};

}  // namespace kdb::meta
