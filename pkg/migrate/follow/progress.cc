#include "pkg/migrate/follow/progress.h"

#include <fmt/format.h>

#include <algorithm>

namespace kdb::migrate::follow {

std::string LineOf(const Progress& progress) {
  std::string line = fmt::format("{}: ", kPhaseNames[static_cast<size_t>(progress.phase)]);
  if (progress.total > 0) {
    line += fmt::format("{}%, ", progress.done * 100 / progress.total);
  } else if (progress.phase == Phase::kReceiving) {
    line += fmt::format("{} MiB, ", progress.done >> 20);
  }
  line += fmt::format("lag {} bytes, {:.1f} s", progress.lag_bytes, progress.lag_seconds);
  if (progress.seconds_left) line += fmt::format("; about {:.0f} s left", *progress.seconds_left);
  return line;
}

void Meter::Enter(Phase phase) {
  MutexLock lock(mutex_);
  progress_ = {};
  progress_.phase = phase;
  entered_ = clock_.Now();
  peak_lag_bytes_ = 0;
}

Phase Meter::phase() const {
  MutexLock lock(mutex_);
  return progress_.phase;
}

void Meter::Advance(uint64_t done, uint64_t total) {
  MutexLock lock(mutex_);
  progress_.done = done;
  progress_.total = total;
}

Progress Meter::Measure(int64_t written, int64_t applied) {
  constexpr double kMaxCaughtUpSeconds = 5;
  constexpr size_t kMaxSamples = 100'000;  // beyond them, the lag is overstated
  MutexLock lock(mutex_);
  const SteadyTime now = clock_.Now();
  if (unapplied_.size() < kMaxSamples) unapplied_.push_back({now, written});
  unapplied_.back().written = written;
  while (!unapplied_.empty() && unapplied_.front().written <= applied) unapplied_.pop_front();

  Progress progress = progress_;
  progress.lag_bytes = std::max<int64_t>(written - applied, 0);
  if (!unapplied_.empty()) progress.lag_seconds = Seconds(now - unapplied_.front().time);
  if (progress.phase == Phase::kCaughtUp && progress.lag_seconds > kMaxCaughtUpSeconds) {
    progress.phase = Phase::kFollowing;
  }
  const auto estimate = [now](SteadyTime since, auto done, auto left) {
    return Seconds(now - since) * static_cast<double>(left) / static_cast<double>(done);
  };
  if (progress.done > 0 && progress.total >= progress.done) {
    progress.seconds_left = estimate(entered_, progress.done, progress.total - progress.done);
  } else if (progress.lag_bytes >= peak_lag_bytes_) {
    peak_lag_bytes_ = progress.lag_bytes;
    lag_peaked_ = now;
  } else if (progress.phase == Phase::kFollowing) {
    progress.seconds_left =
        estimate(lag_peaked_, peak_lag_bytes_ - progress.lag_bytes, progress.lag_bytes);
  }
  return progress;
}

}  // namespace kdb::migrate::follow
