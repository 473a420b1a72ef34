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

  // No key is due, or the last round has deleted all that were.
  void NoteNoneDue(uint64_t expiries_set) {
    seen_ = expiries_set;
    owed_ = 0;
  }
  // Returns the keys of the next round.
  uint64_t StartRound(uint64_t expiries_set) {
    owed_ += expiries_set - std::min(seen_, expiries_set);  // the counter can start anew
    seen_ = expiries_set;
    const uint64_t paid = std::min(owed_, kMostKeys - kBaseKeys);
    owed_ -= paid;
    return kBaseKeys + paid;
  }
  static Clock::Duration RestAfter(uint64_t keys, Clock::Duration round) {
    return 3 * round * static_cast<int64_t>(kBaseKeys) / static_cast<int64_t>(keys);
  }

 private:
  uint64_t seen_ = 0;
  uint64_t owed_ = 0;
};

}  // namespace kdb::server
