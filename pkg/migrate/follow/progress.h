// How far a live import has come, and how long the rest may take.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"

namespace kdb::migrate::follow {

enum class Phase : uint8_t {
  kConnecting,
  kReceiving,
  kChecking,
  kLoading,
  kFollowing,
  kCaughtUp,
  kComparing,
  kPrepared,
  kPausing,
  kClientsMayMove
};
inline constexpr std::array<std::string_view, 10> kPhaseNames = {
    "connecting", "receiving", "checking", "loading", "following",
    "caught-up",  "comparing", "prepared", "pausing", "clients-may-move"};

struct Progress {
  Phase phase = Phase::kConnecting;
  // Bytes of the snapshots, or keys of a comparison. A total of 0 is unknown.
  uint64_t done = 0;
  uint64_t total = 0;
  int64_t lag_bytes = 0;
  double lag_seconds = 0;  // the age of the oldest write that is not applied
  std::optional<double> seconds_left;
};

std::string LineOf(const Progress& progress);

// Thread-safe.
class Meter {
 public:
  explicit Meter(const Clock& clock) : clock_(clock) {}

  void Enter(Phase phase);
  Phase phase() const;
  void Advance(uint64_t done, uint64_t total);
  // Call it regularly, with the sums of all sources' offsets.
  Progress Measure(int64_t written, int64_t applied);

 private:
  struct Sample {
    SteadyTime time;
    int64_t written = 0;
  };

  const Clock& clock_;
  mutable Mutex mutex_;
  Progress progress_ ABSL_GUARDED_BY(mutex_);
  SteadyTime entered_ ABSL_GUARDED_BY(mutex_);
  int64_t peak_lag_bytes_ ABSL_GUARDED_BY(mutex_) = 0;  // in this phase
  SteadyTime lag_peaked_ ABSL_GUARDED_BY(mutex_);
  std::deque<Sample> unapplied_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kdb::migrate::follow
