// Decides how many expired keys the leader deletes in a round, and how long it rests afterwards.
// It deletes as many as clients have given an expiry meanwhile, so expired keys cannot pile up.
// Beyond that it takes a quarter of the time, so keys that expire together do not starve clients.
#pragma once

#include <algorithm>
#include <cstdint>

#include "pkg/base/clock.h"

namespace kdb::server {

// Not thread-safe. `expiries_set` is kv::ShardStats's counter.
class ExpiryPace {
 public:
  static constexpr uint64_t kBaseKeys = 512;
  static constexpr uint64_t kMostKeys = 64 << 10;
  // When a hold on expiry ends, many keys are due just as clients arrive. A client's write waits
  // for a round, so the rounds are as short as a write for a while, and delete a quarter as fast.
  static constexpr uint64_t kBaseKeysAfterHold = 16;
  static constexpr int64_t kAfterHoldMs = 600'000;

  // Returns the keys of a round that owes none. Both are log times; 0: there was no hold.
  static uint64_t BaseKeys(int64_t ended_ms, int64_t now_ms) {
    const bool lately = ended_ms != 0 && ended_ms <= now_ms && now_ms - ended_ms < kAfterHoldMs;
    return lately ? kBaseKeysAfterHold : kBaseKeys;
  }

  // No key is due, or the last round has deleted all that were.
  void NoteNoneDue(uint64_t expiries_set) {
    seen_ = expiries_set;
    owed_ = 0;
  }
  // Returns the keys of the next round.
  uint64_t StartRound(uint64_t expiries_set, uint64_t base = kBaseKeys) {
    owed_ += expiries_set - std::min(seen_, expiries_set);  // the counter can start anew
    seen_ = expiries_set;
    const uint64_t paid = std::min(owed_, kMostKeys - base);
    owed_ -= paid;
    return base + paid;
  }
  static Clock::Duration RestAfter(uint64_t keys, Clock::Duration round,
                                   uint64_t base = kBaseKeys) {
    return 3 * round * static_cast<int64_t>(std::min(base, keys)) / static_cast<int64_t>(keys);
  }

 private:
  uint64_t seen_ = 0;
  uint64_t owed_ = 0;
};

}  // namespace kdb::server
