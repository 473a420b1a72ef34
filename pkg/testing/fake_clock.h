// A node's clock in the simulated world: it drifts, and its wall clock jumps.
#pragma once

#include <algorithm>
#include <cstdint>

#include "pkg/base/clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::testing {

class FakeClock final : public Clock {
 public:
  // `loop` outlives the clock.
  FakeClock(const SimLoop& loop, int64_t wall_ms)
      : loop_(loop), true_start_ms_(wall_ms), wall_ms_(wall_ms) {}

  Duration Monotonic() const override { return elapsed_ + Scale(loop_.Now() - since_); }
  Duration SinceBoot() const override { return Monotonic() + suspended_; }
  int64_t WallMillis() const override {
    return wall_ms_ + glitch_ms_ +
           std::chrono::duration_cast<std::chrono::milliseconds>(Monotonic()).count();
  }

  // From now on: parts per million fast (positive) or slow.
  void SetDrift(double ppm) {
    elapsed_ = Monotonic();
    since_ = loop_.Now();
    rate_ = 1 + ppm / 1e6;
  }
  // The machine was suspended for the last `span`: Monotonic did not count it, but SinceBoot did.
  // Nobody may have read the clock meanwhile.
  void WasSuspended(Duration span) {
    elapsed_ -= span;
    suspended_ += span;
    wall_ms_ += std::chrono::duration_cast<std::chrono::milliseconds>(span).count();
  }
  void JumpWall(int64_t ms) {
    wall_ms_ += ms;
    MostAheadMs();
  }
  // The wall clock is off by so much for a moment, which is to have no effect (SettledClock); 0: it
  // is over.
  void SetGlitch(int64_t ms) { glitch_ms_ = ms; }
  // Of the loop's time: at most, whenever it jumped or was asked for this. Glitches do not count.
  int64_t MostAheadMs() {
    most_ahead_ms_ = std::max(most_ahead_ms_, AheadMs());
    return most_ahead_ms_;
  }
  // Of the loop's time, now. Glitches do not count.
  int64_t AheadMs() const {
    return WallMillis() - glitch_ms_ - true_start_ms_ - loop_.Now() / std::chrono::milliseconds(1);
  }
  // For SimExecutor::SetTimerRate: timers follow the node's clock.
  double timer_rate() const { return 1 / rate_; }

 private:
  Duration Scale(Duration d) const {
    return Duration(static_cast<int64_t>(static_cast<double>(d.count()) * rate_));
  }

  const SimLoop& loop_;
  const int64_t true_start_ms_;
  int64_t wall_ms_;
  int64_t glitch_ms_ = 0;
  int64_t most_ahead_ms_ = 0;
  Duration elapsed_{0};
  Duration since_{0};
  Duration suspended_{0};
  double rate_ = 1;
};

}  // namespace kdb::testing
