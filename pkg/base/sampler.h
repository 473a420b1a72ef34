// Draws a sample whose cost hardly grows with the rate of events. It takes all of them at a low
// rate, and halves its share after every kBudget samples. Relax doubles the share again.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "pkg/base/random.h"

namespace kdb {

// Thread-safe. A race can only change the share, and the weights stay true.
class Sampler {
 public:
  static constexpr uint32_t kBudget = 256;
  static constexpr uint32_t kMostHalvings = 10;

  // Returns the number of events that this one stands for; 0: it is not in the sample.
  uint32_t Draw(Random& random) {
    const uint32_t taken = taken_.load(std::memory_order_relaxed);
    const uint32_t weight = 1U << (taken / kBudget);
    if ((random.Next() & (weight - 1)) != 0) return 0;
    if (taken < kBudget * kMostHalvings) taken_.store(taken + 1, std::memory_order_relaxed);
    return weight;
  }
  // If it is called regularly, about kBudget samples fall between two calls.
  void Relax() { taken_ = std::max(taken_.load(), kBudget) - kBudget; }
  void Restart() { taken_ = 0; }

 private:
  std::atomic<uint32_t> taken_ = 0;
};

}  // namespace kdb
