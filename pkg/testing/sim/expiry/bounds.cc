#include "pkg/testing/sim/expiry/bounds.h"

#include <algorithm>

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;

// The watch notes a fault at its next look.
constexpr milliseconds kNotedWithin{40};
// From a skew of one second on, times are converted between groups.
constexpr milliseconds kUnconvertedSkew{900};
constexpr int64_t kTtlPerTolerance = 1000;

}  // namespace

void Timeline::Set(Time at, int64_t value) {
  if (value != last()) steps_.emplace_back(at, value);
}

Timeline::Steps::const_iterator Timeline::FirstAfter(Time at) const {
  return std::partition_point(steps_.begin(), steps_.end(),
                              [at](const auto& step) { return step.first <= at; });
}

std::vector<int64_t> Timeline::During(Time from, Time until) const {
  auto step = FirstAfter(from);
  std::vector<int64_t> values{step == steps_.begin() ? 0 : std::prev(step)->second};
  for (; step != steps_.end() && step->first <= until; ++step) values.push_back(step->second);
  return values;
}

int64_t Timeline::Max(Time from, Time until) const { return std::ranges::max(During(from, until)); }

std::optional<int64_t> Timeline::After(Time at) const {
  const auto step = FirstAfter(at);
  return step == steps_.end() ? std::nullopt : std::optional(step->second);
}

const ExpiryBounds::Group& ExpiryBounds::GroupOf(uint64_t gid) const {
  static const Group kWithoutFaults;
  const auto group = groups.find(gid);
  return group == groups.end() ? kWithoutFaults : group->second;
}

ExpiryBounds::Way ExpiryBounds::WayOf(const TtlWrite& write, Time until) const {
  Way way{.gids = {}, .crossings = static_cast<int64_t>(write.slots.size()) - 1};
  for (const shard::Slot slot : std::set(write.slots.begin(), write.slots.end())) {
    const auto owner = owners.find(slot);
    if (owner == owners.end()) continue;
    const std::vector<int64_t> gids = owner->second.During(write.sent, until);
    way.gids.insert(gids.begin(), gids.end());
    if (!slots_move) continue;
    // One more handover may have happened that the catalog does not have yet.
    way.crossings += static_cast<int64_t>(gids.size());
    if (const auto next = owner->second.After(until)) way.gids.insert(static_cast<uint64_t>(*next));
  }
  return way;
}

milliseconds ExpiryBounds::Skew(Time from, Time until) const {
  milliseconds skew(skew_ms.Max(until, until));
  for (const auto& [gid, group] : groups) {
    skew += milliseconds(group.lag_ms.Max(from, until) + group.delay_ms.Max(until, until));
  }
  return skew;
}

ExpiryBounds::Time ExpiryBounds::Earliest(const TtlWrite& write, Time until) const {
  if (!watched) return write.sent;
  until += kNotedWithin;
  const Way way = WayOf(write, until);
  // A lag cuts only the TTLs that a group gets while it lags.
  const Time stored_by = way.gids.size() > 1 ? until : write.answered + kNotedWithin;
  Time loss = (1 + way.crossings) * (kRounding + Time(write.ttl) / kTtlPerTolerance);
  for (const uint64_t gid : way.gids) {
    const Group& group = GroupOf(gid);
    loss +=
        milliseconds(group.moved_ms.Max(until, until) + group.lag_ms.Max(write.sent, stored_by));
  }
  return std::max(write.sent, write.sent + write.ttl - loss);
}

ExpiryBounds::Time ExpiryBounds::Latest(const TtlWrite& write, Time until) const {
  until += kNotedWithin;
  const Way way = WayOf(write, until);
  const milliseconds skew = Skew(write.sent, until);
  const Time per_group = skew + Time(write.ttl) / kTtlPerTolerance;
  return write.answered + write.ttl + kLateness + write.carried + per_group +
         way.crossings * (per_group + kCrossingLateness);
}

milliseconds ExpiryBounds::Shift(const TtlWrite& write, Time until) const {
  until += kNotedWithin;
  const milliseconds skew = Skew(write.sent, until);
  if (watched && skew <= kUnconvertedSkew) return milliseconds(0);
  return std::chrono::ceil<milliseconds>(write.carried) +
         (1 + WayOf(write, until).crossings) * (skew + kLateness);
}

}  // namespace kdb::sim
