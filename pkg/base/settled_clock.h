// A clock whose wall time leaves out jumps that do not last. A machine's clock may be an hour off
// for a moment, until time synchronization puts it right; log time, which follows the members'
// clocks and never goes back, must not take such a jump up (design 4).
//
// The price: for kSettleTime a genuine jump is not known either (a machine resumed from
// suspension), and a time to live that is given meanwhile is cut short when log time follows.
#pragma once

#include <optional>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"

namespace kdb {

// Thread-safe. Each reading is a sample: it is to be read several times a second.
class SettledClock final : public Clock {
 public:
  // A jump beyond kMaxStep, either way, counts once it has lasted this long.
  static constexpr std::chrono::seconds kSettleTime{5};
  static constexpr std::chrono::seconds kMaxStep{1};

  // `clock` outlives it. Its wall time counts as it is now: there is nothing to compare it with.
  explicit SettledClock(const Clock& clock)
      : clock_(clock), offset_ms_(clock.WallMillis() - Millis(clock.Monotonic())) {}

  Duration Monotonic() const override { return clock_.Monotonic(); }
  Duration SinceBoot() const override { return clock_.SinceBoot(); }
  int64_t WallMillis() const override;
  Duration ThreadCpu() const override { return clock_.ThreadCpu(); }

 private:
  static int64_t Millis(Duration d) {
    return std::chrono::duration_cast<std::chrono::milliseconds>(d).count();
  }

  struct Jump {
    int64_t offset_ms;
    Duration since;
  };

  const Clock& clock_;
  mutable Mutex mu_;
  // Of wall time from monotonic time.
  mutable int64_t offset_ms_ ABSL_GUARDED_BY(mu_);
  mutable std::optional<Jump> jump_ ABSL_GUARDED_BY(mu_);  // one that has not lasted yet
};

}  // namespace kdb
