// Converts the log times of one shard group to those of another (pkg/kv/FORMAT.md, "Log times that
// differ"). A time goes through wall time: back by the first group's calendar, and forward by the
// second one's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "pkg/base/coding.h"
#include "pkg/exec/log_calendar.h"

namespace kdb::exec {

// A value. It keeps the order of times. Times up to 0 stay as they are, and all others stay above
// 0. No input overflows.
class TimeMap {
 public:
  // Changes no time.
  TimeMap() = default;
  // Adds `offset_ms` to the wall time in between.
  TimeMap(LogCalendar from, int64_t offset_ms, LogCalendar to);
  // Returns a map for which the times up to `from_ms`, and no others, become times up to `to_ms`.
  static TimeMap Joining(LogCalendar from, int64_t from_ms, LogCalendar to, int64_t to_ms);

  LogCalendar from() const { return from_; }
  int64_t offset_ms() const { return offset_ms_; }
  LogCalendar to() const { return to_; }
  bool identity() const { return *this == TimeMap(); }

  int64_t Apply(int64_t ms) const { return identity() ? ms : Convert(ms); }
  // For a time up to which keys have expired. Returns the latest time that Inverse takes to `ms` or
  // before, which is at most a millisecond after Apply's.
  int64_t ApplyToEdge(int64_t ms) const;
  // Returns the earliest time that Apply takes to `ms` or later.
  int64_t Preimage(int64_t ms) const;

  TimeMap Inverse() const { return {to_, -offset_ms_, from_}; }
  // Returns this map followed by `next`. If the calendar in between has changed since this map was
  // made, the result is exact at its log time `at_ms`, and within a thousandth of the distance from
  // there.
  TimeMap Then(const TimeMap& next, int64_t at_ms) const;

  friend bool operator==(const TimeMap&, const TimeMap&) = default;

 private:
  int64_t Convert(int64_t ms) const;
  int64_t FromWall(int64_t wall_ms) const;

  LogCalendar from_;
  int64_t offset_ms_ = 0;
  LogCalendar to_;
};

// A map has 24 bytes. nullopt: they are not a map.
void AppendTimeMap(const TimeMap& map, std::string& out);
std::optional<TimeMap> ReadTimeMap(ByteReader& in);

}  // namespace kdb::exec
