// Wall time and log time while log time is ahead of the members' clocks (design 4). It then runs 1
// per mille slower than they do, so it is known when it will be right, and which log time any wall
// time will be: a key that is to expire at noon does, whether noon is today or next year.
#pragma once

#include <cstdint>

namespace kdb::exec {

class LogCalendar {
 public:
  // Log time loses this part of the time that passes until it is right.
  static constexpr int64_t kSlewDivisor = 1000;

  // Log time is wall time.
  LogCalendar() = default;
  // Log time is `ahead_ms` > 0 ahead at `wall_ms`; both less than 2^53. The end is a whole second,
  // so that WallOf(LogOf(t)) is t for all whole seconds, and at most 1 ms off for others.
  LogCalendar(int64_t wall_ms, int64_t ahead_ms)
      : right_from_ms_((wall_ms / 1000 + ahead_ms * kSlewDivisor / 1000 + 1) * 1000) {}

  // The one that `right_from_ms` tells of: leaders hand it to the log.
  static LogCalendar RightFrom(int64_t ms) {
    LogCalendar calendar;
    calendar.right_from_ms_ = ms;
    return calendar;
  }
  int64_t right_from_ms() const { return right_from_ms_; }

  // Whether log time is wall time, now and later.
  bool right() const { return right_from_ms_ == 0; }

  int64_t LogOf(int64_t wall_ms) const {
    if (wall_ms <= 0 || wall_ms >= right_from_ms_) return wall_ms;
    return wall_ms + (right_from_ms_ - wall_ms) / kSlewDivisor;
  }
  // The earliest wall time of which LogOf is `log_ms`.
  int64_t WallOf(int64_t log_ms) const {
    if (log_ms <= 0 || log_ms >= right_from_ms_) return log_ms;
    return log_ms - (right_from_ms_ - log_ms) / (kSlewDivisor - 1);
  }

  friend bool operator==(const LogCalendar&, const LogCalendar&) = default;

 private:
  int64_t right_from_ms_ = 0;  // wall time; 0: always
};

}  // namespace kdb::exec
