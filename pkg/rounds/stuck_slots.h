// Slots that a round has waited for in vain: a dead proxy or a group that is down keeps them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <span>

#include "pkg/base/clock.h"
#include "pkg/rounds/member.h"

namespace kdb::rounds {

// A round that waits keeps its other slots, and holds up all of its ops. So ops on these slots only
// try now and then, and their rounds do not wait. Not thread-safe.
class StuckSlots {
 public:
  static constexpr auto kRest = std::chrono::milliseconds(50);  // shorter than a claim
  static constexpr auto kMemory = std::chrono::milliseconds(500);

  void Add(std::span<const uint16_t> slots, Clock::Duration now) {
    for (const uint16_t slot : slots) {
      if (slot < shard::kSlots) refused_at_[slot] = now;
    }
  }
  // A round has got these slots.
  void Remove(const SlotSet& slots) {
    std::erase_if(refused_at_, [&slots](const auto& slot) { return slots[slot.first]; });
  }
  bool HasAny(std::span<const uint16_t> slots, Clock::Duration now) {
    std::erase_if(refused_at_, [now](const auto& slot) { return now - slot.second >= kMemory; });
    return std::ranges::any_of(slots, [this](uint16_t slot) { return refused_at_.contains(slot); });
  }
  // Returns those that no op should ask for now.
  SlotSet Resting(Clock::Duration now) const {
    SlotSet resting;
    for (const auto& [slot, at] : refused_at_) resting[slot] = now - at < kRest;
    return resting;
  }

 private:
  std::map<shard::Slot, Clock::Duration> refused_at_;
};

}  // namespace kdb::rounds
