// Leaves room for clients while slots are copied. The more they write at the source and the target,
// the longer the mover rests between two ops. It never rests more than a few times as long as it
// works, so every move ends.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>

#include "pkg/base/clock.h"

namespace kdb::server {

// Not thread-safe.
class MovePacer {
 public:
  // Clients' writes per second. Below the first the mover does not hold back, and from the second
  // on it rests longest.
  static constexpr double kQuietRate = 2000;
  static constexpr double kBusyRate = 10'000;
  static constexpr double kLongestRest = 3;  // times the duration of an op
  static constexpr std::chrono::milliseconds kWindow{500};

  // `writes` is a count of all writes at both groups, which only grows.
  void Observe(Clock::Duration now, uint64_t writes) {
    samples_.push_back({now, writes});
    while (samples_.size() > 2 && now - samples_[1].at >= kWindow) samples_.pop_front();
  }
  // Whether to send small ops, one at a time. It starts that way, until it knows the rate.
  bool holds_back() const { return samples_.size() < 2 || Rate() >= kQuietRate; }
  Clock::Duration RestAfter(Clock::Duration op) const {
    if (samples_.size() < 2 || !holds_back()) return {};
    return std::chrono::duration_cast<Clock::Duration>(op * kLongestRest *
                                                       std::min(Rate() / kBusyRate, 1.0));
  }

 private:
  struct Sample {
    Clock::Duration at;
    uint64_t writes;
  };

  double Rate() const {
    const std::chrono::duration<double> time = samples_.back().at - samples_.front().at;
    const auto writes = static_cast<double>(samples_.back().writes - samples_.front().writes);
    return writes / std::max(time.count(), 0.001);
  }

  std::deque<Sample> samples_;
};

}  // namespace kdb::server
