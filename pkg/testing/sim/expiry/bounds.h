// When a value with a TTL may vanish, and when it must be gone, by the promise in
// docs/guarantees.md. All times are true times.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "pkg/shard/slot.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

// A number that changes with time. It is 0 until it is set.
class Timeline {
 public:
  using Time = testing::SimLoop::Duration;

  // `at` never falls.
  void Set(Time at, int64_t value);
  // Returns the value at `from`, and then each that was set up to `until`.
  std::vector<int64_t> During(Time from, Time until) const;
  int64_t Max(Time from, Time until) const;
  // Returns the first value that was set after `at`.
  std::optional<int64_t> After(Time at) const;
  int64_t last() const { return steps_.empty() ? 0 : steps_.back().second; }

 private:
  using Steps = std::vector<std::pair<Time, int64_t>>;

  Steps::const_iterator FirstAfter(Time at) const;

  Steps steps_;
};

// A write with a relative TTL, and the way that its value took.
struct TtlWrite {
  using Time = Timeline::Time;

  std::vector<shard::Slot> slots;  // of its key, and then of each target of RENAME or COPY
  Time sent{0};
  Time answered{0};
  std::chrono::milliseconds ttl{0};
  Time carried{0};  // so long those commands took together
};

// BoundsWatch fills it in. In a run without one, a value may vanish at any time.
struct ExpiryBounds {
  using Time = Timeline::Time;

  // A message may take 560 ms (Faults::SetWeather), and a lag under a second is only slewed away.
  static constexpr std::chrono::milliseconds kLateness{2500};
  // A slot migration pads by a margin, and by the age of what it knows of the target's time.
  static constexpr std::chrono::milliseconds kCrossingLateness{2000};
  // Stamps, conversions and replies each round to a millisecond.
  static constexpr std::chrono::milliseconds kRounding{5};

  // In milliseconds.
  struct Group {
    // How far most of its clocks have moved, plus the error of its monotonic clocks.
    Timeline moved_ms;
    // How far log time may be behind, because a leader had neither a proven anchor nor a majority
    // of right clocks.
    Timeline lag_ms;
    // The message delays of failovers that a slow clock may have kept from being made up.
    Timeline delay_ms;
  };

  // Returns the earliest time at which the value may vanish, given all that happened up to `until`.
  Time Earliest(const TtlWrite& write, Time until) const;
  // Returns the time by which it must be gone.
  Time Latest(const TtlWrite& write, Time until) const;
  // Returns how far a distant absolute expiry time may have moved.
  std::chrono::milliseconds Shift(const TtlWrite& write, Time until) const;

  bool watched = false;  // by a BoundsWatch
  std::map<uint64_t, Group> groups;
  std::map<shard::Slot, Timeline> owners;  // by the catalog, which follows a handover
  bool slots_move = false;
  Timeline skew_ms;  // the most that the clocks of two groups, or one group's over time, differ

 private:
  struct Way {
    std::set<uint64_t> gids;
    int64_t crossings = 0;  // at most
  };

  Way WayOf(const TtlWrite& write, Time until) const;
  // Returns how far the clock faults may have taken log times apart.
  std::chrono::milliseconds Skew(Time from, Time until) const;
  const Group& GroupOf(uint64_t gid) const;
};

}  // namespace kdb::sim
