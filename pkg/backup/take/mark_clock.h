// Dates marks. No single clock decides: kdb-backup's counts while the cluster's agree with it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

namespace kdb::backup {

// Not thread-safe.
class MarkClock {
 public:
  // If all clocks that are known jump, the new time counts once it has lasted this long.
  static constexpr std::chrono::milliseconds kSettleTime{120'000};

  // As in MarkReply.
  struct Leader {
    int64_t wall_ms = 0;
    int64_t group_time_ms = 0;
  };
  struct Readings {
    int64_t own_ms = 0;        // when the calls began
    int64_t monotonic_ms = 0;  // at the same moment
    int64_t took_ms = 0;       // the leaders read their clocks within this time
    std::vector<Leader> leaders = {};
  };
  struct Time {
    int64_t ms = 0;        // when the calls began
    bool untimed = false;  // the clocks have jumped, and `ms` goes on as if they had not
  };

  Time Date(const Readings& readings);

 private:
  int64_t Believe(const Readings& readings) const;

  std::optional<int64_t> offset_ms_;  // of the last trusted time from the monotonic clock
  std::optional<int64_t> jumped_at_;  // by the monotonic clock
};

}  // namespace kdb::backup
