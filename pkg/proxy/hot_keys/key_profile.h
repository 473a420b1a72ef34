// The time and the traffic of each key between HOTKEYS START and STOP.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/proxy/hot_keys/key_sketch.h"

namespace kdb::proxy {

// Thread-safe. Times are monotonic.
class KeyProfile {
 public:
  struct Options {
    bool by_time = false;
    bool by_bytes = false;
    size_t count = 10;                 // of the keys in a reply
    std::chrono::seconds duration{0};  // 0: until it is stopped
    uint32_t ratio = 1;                // one command in this many is sampled
    std::set<uint16_t> slots = {};     // of Redis Cluster; empty: all
  };
  struct Cost {
    double micros = 0;
    double bytes = 0;
  };
  struct ProcessTime {
    int64_t user_ms = 0;
    int64_t system_ms = 0;
  };
  // All costs are scaled up by the ratio.
  struct Result {
    Options options;
    bool active = true;
    int64_t began_wall_ms = 0;
    Clock::Duration lasted{};
    ProcessTime cpu;
    Cost all, selected;
    KeySketch times, bytes;
  };

  // 0: no profile is active.
  uint32_t ratio() const { return ratio_.load(std::memory_order_relaxed); }
  // The keys share the cost of their command.
  void Add(std::span<const SampledKey> keys, Cost cost, Clock::Duration now);

  // These two return false if a profile is active, and Stop does if none is.
  bool Start(Options options, const Clock& clock);
  bool Reset(Clock::Duration now);
  bool Stop(Clock::Duration now);
  std::optional<Result> Get(Clock::Duration now);

 private:
  // Also ends a profile whose time is over.
  bool IsActiveLocked(Clock::Duration now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void UpdateLocked(Clock::Duration now, bool active) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  std::atomic<uint32_t> ratio_ = 0;
  Mutex mu_;
  std::optional<Result> result_ ABSL_GUARDED_BY(mu_);
  Clock::Duration began_ ABSL_GUARDED_BY(mu_) = {};
  ProcessTime cpu_before_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::proxy
