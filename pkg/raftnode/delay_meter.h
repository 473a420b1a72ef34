// Turns a member's waits for its own machine into the one figure that the members compare.
#pragma once

#include <array>
#include <deque>
#include <optional>

#include "pkg/base/clock.h"
#include "pkg/raft/types.h"

namespace kdb::raftnode {

// Not thread-safe.
class DelayMeter {
 public:
  struct Waits {
    std::optional<Clock::Duration> finished_sync = {};  // the longest since the last tick
    Clock::Duration unfinished_sync{0};
    Clock::Duration read{0};
    Clock::Duration tick{0};  // its lateness
  };

  explicit DelayMeter(Clock::Duration window) : window_(window) {}

  // Returns the longest wait within the window.
  raft::Delay Tick(Clock::Duration now, const Waits& waits);

 private:
  struct Sample {
    Clock::Duration at{0};
    raft::Delay delay;
  };

  void Add(Clock::Duration now, Clock::Duration wait, raft::Delay::Cause cause);
  Clock::Duration UsualSync(Clock::Duration now, std::optional<Clock::Duration> finished);

  const Clock::Duration window_;
  std::deque<Sample> peaks_;  // each is newer and shorter than the one before
  // The last sync of each of the last windows that had one; the newest is first.
  std::array<Clock::Duration, 3> syncs_{};
  Clock::Duration sync_window_began_{0};
};

}  // namespace kdb::raftnode
