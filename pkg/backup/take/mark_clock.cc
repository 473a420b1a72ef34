#include "pkg/backup/take/mark_clock.h"

#include <algorithm>
#include <cstdlib>

namespace kdb::backup {
namespace {

constexpr int64_t kClocksAgreeMs = 250;
// A group's time may be a second off the clocks of its members (kv::LogClock).
constexpr int64_t kNearGroupTimeMs = 1000 + kClocksAgreeMs;
constexpr int64_t kClockJumpMs = kNearGroupTimeMs + kClocksAgreeMs;

// If two times are in the middle, the one that is nearer to `own_ms` counts.
int64_t MedianOf(std::vector<int64_t> times, int64_t own_ms) {
  std::ranges::sort(times);
  const int64_t low = times[(times.size() - 1) / 2];
  const int64_t high = times[times.size() / 2];
  return std::abs(low - own_ms) < std::abs(high - own_ms) ? low : high;
}

}  // namespace

int64_t MarkClock::Believe(const Readings& readings) const {
  std::vector<int64_t> group_times;
  std::vector<int64_t> exact_times;
  for (const Leader& leader : readings.leaders) {
    if (leader.group_time_ms == 0) continue;
    group_times.push_back(leader.group_time_ms);
    const bool right = std::abs(leader.wall_ms - leader.group_time_ms) <= kNearGroupTimeMs;
    exact_times.push_back(right ? leader.wall_ms : leader.group_time_ms);
  }
  if (group_times.empty()) return readings.own_ms;
  const int64_t group_ms = MedianOf(group_times, readings.own_ms);
  const int64_t exact_ms = MedianOf(exact_times, readings.own_ms);
  auto within = [&](int64_t began_ms, int64_t read_ms, int64_t tolerance_ms) {
    return began_ms - tolerance_ms <= read_ms &&
           read_ms <= began_ms + readings.took_ms + tolerance_ms;
  };
  auto agrees = [&](int64_t began_ms) {
    return within(began_ms, exact_ms, kClocksAgreeMs) || within(began_ms, group_ms, kClocksAgreeMs);
  };
  if (!offset_ms_) return agrees(readings.own_ms) ? readings.own_ms : exact_ms - readings.took_ms;
  const int64_t expected_ms = readings.monotonic_ms + *offset_ms_;
  const bool steady = std::abs(readings.own_ms - expected_ms) <= kClocksAgreeMs;
  if (steady && within(readings.own_ms, group_ms, kNearGroupTimeMs)) return readings.own_ms;
  if (agrees(expected_ms)) return expected_ms;
  return agrees(readings.own_ms) ? readings.own_ms : exact_ms - readings.took_ms;
}

MarkClock::Time MarkClock::Date(const Readings& readings) {
  const int64_t believed_ms = Believe(readings);
  const int64_t offset_ms = believed_ms - readings.monotonic_ms;
  if (offset_ms_ && std::abs(offset_ms - *offset_ms_) > kClockJumpMs) {
    if (!jumped_at_) jumped_at_ = readings.monotonic_ms;
    if (readings.monotonic_ms - *jumped_at_ < kSettleTime.count())
      return {.ms = readings.monotonic_ms + *offset_ms_, .untimed = true};
  }
  jumped_at_.reset();
  offset_ms_ = offset_ms;
  return {.ms = believed_ms};
}

}  // namespace kdb::backup
