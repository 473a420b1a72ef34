// Keys and slots that a round has waited for in vain: a dead proxy or a group that is down keeps
// them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <span>

#include "pkg/base/clock.h"
#include "pkg/rounds/member.h"

namespace kdb::rounds {

// The slots or the keys that a group has refused.
struct Refused {
  std::span<const uint16_t> slots;
  std::span<const shard::KeyId> keys;
};

// A round that waits keeps its other locks, and holds up all of its ops. So ops that need these
// locks only try now and then, and their rounds do not wait. Not thread-safe.
class StuckLocks {
 public:
  static constexpr auto kRest = std::chrono::milliseconds(50);  // shorter than a claim
  static constexpr auto kMemory = std::chrono::milliseconds(500);

  void Add(const Refused& refused, Clock::Duration now) {
    for (const uint16_t slot : refused.slots) {
      if (slot < shard::kSlots) slots_[slot] = now;
    }
    for (const shard::KeyId key : refused.keys) {
      if (key < shard::FirstKeyIdOf(shard::kSlots)) keys_[key] = now;
    }
  }
  // A round has got these.
  void Remove(const SlotSet& slots) {
    std::erase_if(slots_, [&slots](const auto& slot) { return slots[slot.first]; });
  }
  void Remove(const shard::KeySet& keys) {
    std::erase_if(keys_, [&keys](const auto& key) { return keys.contains(key.first); });
  }
  bool HasAny(const Refused& refused, Clock::Duration now) {
    ForgetOld(now);
    return std::ranges::any_of(refused.slots,
                               [this](auto slot) { return slots_.contains(slot); }) ||
           std::ranges::any_of(refused.keys, [this](auto key) { return keys_.contains(key); });
  }
  // Whether the member should not ask for its locks now. One stuck key can make a slot stuck, so a
  // member that locks keys ignores the slots.
  bool Rests(const Member& member, Locking locking, Clock::Duration now) const {
    if (locking == Locking::kSlots) {
      return std::ranges::any_of(slots_, [&](const auto& slot) {
        return member.slots[slot.first] && now - slot.second < kRest;
      });
    }
    return !keys_.empty() && std::ranges::any_of(member.keys.ids(), [&](shard::KeyId id) {
      const auto key = keys_.find(id);
      return key != keys_.end() && now - key->second < kRest;
    });
  }
  void ForgetOld(Clock::Duration now) {
    auto is_old = [now](const auto& lock) { return now - lock.second >= kMemory; };
    std::erase_if(slots_, is_old);
    std::erase_if(keys_, is_old);
  }

 private:
  // Both tell when the last refusal came.
  std::map<shard::Slot, Clock::Duration> slots_;
  std::map<shard::KeyId, Clock::Duration> keys_;
};

}  // namespace kdb::rounds
