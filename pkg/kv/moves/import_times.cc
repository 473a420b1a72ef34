#include "pkg/kv/moves/import_times.h"

#include <string>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::kv {
namespace {

constexpr uint8_t kImportTimesVersion = 1;
constexpr uint8_t kImportTimesWithPad = 2;
// Groups with right log times that are this close exchange their records as they are.
constexpr int64_t kIgnoredOffsetMs = 500;

std::string ImportTimesKey(shard::Slot slot) {
  std::string key = "\xFF\xFF\x0C";
  AppendBig(key, slot);
  return key;
}

TimeCrossing PlanConversion(const wire::Import& begin, const exec::Environment& target) {
  const wire::SourceClock clock = begin.clock.value();
  const auto source = exec::LogCalendar::RightFrom(clock.right_from_ms);
  const bool close = -kIgnoredOffsetMs <= clock.offset_ms && clock.offset_ms <= kIgnoredOffsetMs;
  if (source.right() && target.calendar.right() && close) return {};
  const exec::TimeMap by_wall(source, clock.offset_ms, target.calendar);
  const int64_t since_ms = clock.held_since_ms;
  if (since_ms == 0) return {by_wall, begin.log_time_ms};
  // Held keys lie as little as a millisecond after the start, so the starts must join exactly.
  int64_t target_since_ms = HeldSince(target.hold, target.now_ms);
  if (target_since_ms == 0) target_since_ms = by_wall.ApplyToEdge(since_ms);
  return {exec::TimeMap::Joining(source, since_ms, target.calendar, target_since_ms), since_ms};
}

}  // namespace

TimeCrossing PlanCrossing(const wire::Import& begin, const exec::Environment& target) {
  TimeCrossing crossing = PlanConversion(begin, target);
  const wire::SourceClock clock = begin.clock.value();
  crossing.pad = {.ms = clock.pad_ms,
                  .now_ms = crossing.map.Apply(begin.log_time_ms),
                  .hidden_until_ms = crossing.map.ApplyToEdge(clock.held_since_ms)};
  return crossing;
}

absl::StatusOr<std::optional<ImportTimes>> ReadImportTimes(const storage::Reader& reader,
                                                           shard::Slot slot) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(ImportTimesKey(slot), &bytes));
  if (!found) return std::optional<ImportTimes>();
  ByteReader in(bytes);
  const auto version = in.Little<uint8_t>();
  const bool known = version == kImportTimesVersion || version == kImportTimesWithPad;
  const std::optional<exec::TimeMap> map = exec::ReadTimeMap(in);
  ImportTimes times{.crossing = {.map = map.value_or(exec::TimeMap())}};
  for (int64_t* ms : {&times.crossing.edge_ms, &times.log_time_ms, &times.expired_until_ms}) {
    *ms = in.Little<int64_t>();
  }
  if (version == kImportTimesWithPad) {
    times.crossing.pad = {in.Little<int64_t>(), in.Little<int64_t>(), in.Little<int64_t>()};
  }
  if (known && map && in.done()) return std::optional(times);
  return BadRecord("record of an import's times", bytes, kImportTimesWithPad);
}

void WriteImportTimes(shard::Slot slot, const std::optional<ImportTimes>& times,
                      storage::Overlay& writer) {
  if (!times) return writer.Delete(ImportTimesKey(slot));
  std::string bytes;
  const exec::ExpiryPad& pad = times->crossing.pad;
  AppendLittle(bytes, pad.ms == 0 ? kImportTimesVersion : kImportTimesWithPad);
  exec::AppendTimeMap(times->crossing.map, bytes);
  for (const int64_t ms : {times->crossing.edge_ms, times->log_time_ms, times->expired_until_ms}) {
    AppendLittle(bytes, ms);
  }
  if (pad.ms != 0) {
    for (const int64_t ms : {pad.ms, pad.now_ms, pad.hidden_until_ms}) AppendLittle(bytes, ms);
  }
  writer.Put(ImportTimesKey(slot), bytes);
}

}  // namespace kdb::kv
