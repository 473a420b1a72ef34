#include "pkg/exec/time_map.h"

#include <algorithm>

namespace kdb::exec {
namespace {

// The result can be negated.
int64_t SaturatedSum(int64_t a, int64_t b) {
  int64_t sum = 0;
  if (__builtin_add_overflow(a, b, &sum)) return a > 0 ? INT64_MAX : -INT64_MAX;
  return std::max(sum, -INT64_MAX);
}

// A slow log time has the same value for two milliseconds of each second.
int64_t LatestWallOf(LogCalendar calendar, int64_t log_ms) {
  if (log_ms <= 0 || log_ms >= calendar.right_from_ms()) return std::max<int64_t>(log_ms, 0);
  return calendar.WallOf(log_ms + 1) - 1;
}

}  // namespace

TimeMap::TimeMap(LogCalendar from, int64_t offset_ms, LogCalendar to) {
  if (from == to && offset_ms == 0) return;
  from_ = from;
  offset_ms_ = std::max(offset_ms, -INT64_MAX);
  to_ = to;
}

TimeMap TimeMap::Joining(LogCalendar from, int64_t from_ms, LogCalendar to, int64_t to_ms) {
  return {from, SaturatedSum(LatestWallOf(to, to_ms), -LatestWallOf(from, from_ms)), to};
}

int64_t TimeMap::FromWall(int64_t wall_ms) const {
  return to_.LogOf(std::max<int64_t>(1, SaturatedSum(wall_ms, offset_ms_)));
}

int64_t TimeMap::Convert(int64_t ms) const { return ms <= 0 ? ms : FromWall(from_.WallOf(ms)); }

int64_t TimeMap::ApplyToEdge(int64_t ms) const {
  return identity() || ms <= 0 ? ms : FromWall(LatestWallOf(from_, ms));
}

int64_t TimeMap::Preimage(int64_t ms) const {
  return identity() || ms <= 0 ? ms : SaturatedSum(Inverse().ApplyToEdge(ms - 1), 1);
}

TimeMap TimeMap::Then(const TimeMap& next, int64_t at_ms) const {
  if (identity()) return next;
  if (next.identity()) return *this;
  const int64_t between_ms = Joining(to_, at_ms, next.from_, at_ms).offset_ms_;
  return {from_, SaturatedSum(SaturatedSum(offset_ms_, between_ms), next.offset_ms_), next.to_};
}

void AppendTimeMap(const TimeMap& map, std::string& out) {
  for (const int64_t ms : {map.from().right_from_ms(), map.offset_ms(), map.to().right_from_ms()}) {
    AppendLittle(out, ms);
  }
}

std::optional<TimeMap> ReadTimeMap(ByteReader& in) {
  const auto from_ms = in.Little<int64_t>();
  const auto offset_ms = in.Little<int64_t>();
  const auto to_ms = in.Little<int64_t>();
  if (!in.ok() || from_ms < 0 || to_ms < 0) return std::nullopt;
  return TimeMap(LogCalendar::RightFrom(from_ms), offset_ms, LogCalendar::RightFrom(to_ms));
}

}  // namespace kdb::exec
