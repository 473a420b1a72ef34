#include "pkg/testing/sim/expiry/judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

namespace kdb::sim {
namespace {

int64_t WholeMillis(Timeline::Time time) { return time / std::chrono::milliseconds(1); }

std::string JudgeRelative(const TtlWrite& write, const Sighting& seen, const ExpiryBounds& bounds) {
  const std::chrono::milliseconds left(seen.told_ms.value_or(0));
  if (!seen.present || seen.told_ms) {
    const Timeline::Time lost = bounds.Earliest(write, seen.ended) - (seen.ended + left);
    if (lost.count() > 0) return fmt::format("expires {} ms too early", WholeMillis(lost));
  }
  const Timeline::Time gained = seen.began + left - bounds.Latest(write, seen.ended);
  if (!seen.present || gained.count() <= 0) return "";
  return fmt::format("expires {} ms too late", WholeMillis(gained));
}

std::string JudgeDistant(const TtlLife& life, int64_t distant_ms, const Sighting& seen,
                         const ExpiryBounds& bounds) {
  if (!seen.present) return "expires years too early";
  const int64_t moved_ms = seen.told_ms.value_or(distant_ms) - distant_ms;
  if (std::abs(moved_ms) <= bounds.Shift(life.write, seen.ended).count()) return "";
  return fmt::format("has a distant expiry time that moved by {} ms", moved_ms);
}

std::string JudgeSighting(const TtlLife& life, const Sighting& seen, const ExpiryBounds& bounds,
                          const std::vector<FlushSpan>& flushes) {
  const auto explains = [&](const FlushSpan& flush) {
    return flush.began <= seen.ended && flush.ended >= life.write.sent;
  };
  if (!seen.present && std::ranges::any_of(flushes, explains)) return "";
  if (seen.told_ms.value_or(0) < 0) return "has lost its TTL";
  return life.distant_ms ? JudgeDistant(life, *life.distant_ms, seen, bounds)
                         : JudgeRelative(life.write, seen, bounds);
}

}  // namespace

std::string JudgeLife(const TtlLife& life, const ExpiryBounds& bounds,
                      const std::vector<FlushSpan>& flushes) {
  bool was_missing = false;
  for (const Sighting& seen : life.sightings) {
    const std::string violation =
        was_missing && seen.present ? "has come back" : JudgeSighting(life, seen, bounds, flushes);
    was_missing |= !seen.present;
    if (violation.empty()) continue;
    return fmt::format("a value {}: {}, sent at {} ms with a TTL of {} ms, read at {} ms",
                       violation, life.name, WholeMillis(life.write.sent), life.write.ttl.count(),
                       WholeMillis(seen.began));
  }
  return "";
}

}  // namespace kdb::sim
