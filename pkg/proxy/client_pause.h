// The state of CLIENT PAUSE for one proxy.
#pragma once

#include <atomic>
#include <cstdint>

#include "pkg/base/clock.h"

namespace kdb::proxy {

// Each scope includes those before it.
enum class PauseScope : uint8_t { kNothing, kWrites, kAll };

// Thread-safe. Times are monotonic.
class ClientPause {
 public:
  // It never shortens or narrows a pause that is in force.
  void Extend(PauseScope scope, Clock::Duration until) {
    Raise(writes_until_, until);
    if (scope == PauseScope::kAll) Raise(all_until_, until);
  }
  void End() { writes_until_ = all_until_ = Clock::Duration::min(); }

  PauseScope At(Clock::Duration time) const {
    if (time >= writes_until_.load()) return PauseScope::kNothing;
    return time < all_until_.load() ? PauseScope::kAll : PauseScope::kWrites;
  }

 private:
  static void Raise(std::atomic<Clock::Duration>& end, Clock::Duration to) {
    Clock::Duration seen = end.load();
    while (seen < to && !end.compare_exchange_weak(seen, to)) {
    }
  }

  std::atomic<Clock::Duration> writes_until_ = Clock::Duration::min();
  std::atomic<Clock::Duration> all_until_ = Clock::Duration::min();
};

}  // namespace kdb::proxy
