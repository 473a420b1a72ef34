// Keeps a move from shortening a TTL, from kOwnTimeLevel on (pkg/kv/FORMAT.md, "Each group keeps
// its time"). The target pads near expiry times by its lead. The source hands over only when the
// target's own time has passed the expiry of every key that the source has hidden.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "pkg/exec/keyspace/expiry_hold.h"
#include "pkg/wire/import.h"

namespace kdb::kv {

// For one attempt. All times are in the source's log time. Not thread-safe.
class MovePad {
 public:
  // An op that left at `sent_ms` was stamped `target_ms`. The target's lead may grow by `margin`.
  MovePad(int64_t sent_ms, int64_t target_ms, std::chrono::milliseconds margin)
      : margin_(margin), pad_ms_(target_ms - sent_ms + margin.count()) {}

  // Gives the pad to the attempt's begin, which has the source's clock.
  void AddToBegin(wire::Import& begin);
  // Replaces the seal's times by the time that the target must pass. False: the source's `hold` has
  // changed since the begin, so the padded times no longer tell which keys it keeps.
  bool AddToSeal(const exec::ExpiryHold& hold, wire::Import& seal);
  // Takes the answer to a seal. Returns the pause before the seal is repeated, or nullopt if the
  // source may hand over.
  std::optional<std::chrono::milliseconds> PauseAfterSeal(int64_t sent_ms, int64_t target_ms);
  // Whether too many answers have failed to prove that the pad covers the target's lead.
  bool outgrown() const { return unproven_seals_ >= kMostUnprovenSeals; }
  // The seal's wait is this much longer than usual, although no clock has jumped.
  std::chrono::milliseconds lag_to_await() const {
    return std::chrono::milliseconds(lag_to_await_ms_);
  }
  // Returns the margin for another attempt.
  std::chrono::milliseconds NextMargin() const;

 private:
  // A seal that waits for earlier ops overstates the lead, so one answer is not enough.
  static constexpr int kMostUnprovenSeals = 4;

  std::chrono::milliseconds margin_;
  int64_t pad_ms_;
  int64_t begun_ms_ = 0;
  int64_t took_ms_ = 0;  // until the last seal
  int64_t lag_to_await_ms_ = 0;
  int64_t held_since_ms_ = 0;
  int64_t due_ms_ = 0;
  int unproven_seals_ = 0;
};

}  // namespace kdb::kv
