#include "pkg/testing/sim/clock_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "pkg/testing/history.h"

namespace kdb::sim {
namespace {

// A leader whose clock drifts by percents, as no real one does, misjudges what it heard a while
// ago.
constexpr int64_t kToleranceMs = 3000;
// A little less than the difference from which rounds convert times.
constexpr int64_t kPartedMs = 900;
// Log time stands still while nobody leads, and is put right when it is behind by a second. For
// another one a leader may not have noticed that it lacks a majority: what it logged in time
// commits when that is back, while reads have gone on without it.
constexpr std::chrono::milliseconds kSoundClockBound{2500};

}  // namespace

int64_t ClockWatch::DecidedAt(int64_t call) const {
  const std::chrono::nanoseconds deadline = world_.scenario.router.deadline;
  if (!world_.scenario.Has(Fault::kClock)) return call + (deadline + kSoundClockBound).count();
  // A proxy's clock may be slow by 5 % (Faults::TurnClock).
  const testing::SimLoop::Duration over(call + (deadline + deadline / 10).count());
  const auto then = std::partition_point(seen_.begin(), seen_.end(),
                                         [&](const Seen& seen) { return seen.at < over; });
  if (then == seen_.end()) return testing::Operation::kOpen;
  // What the proxy took for log time may have been ahead of the group's as that is of the clocks.
  const int64_t not_after_ms = then->latest_ms + kToleranceMs;
  const auto late = std::partition_point(
      then, seen_.end(), [&](const Seen& seen) { return seen.reached_ms <= not_after_ms; });
  return late == seen_.end() ? testing::Operation::kOpen : late->at.count();
}

void ClockWatch::Mark() {
  Look();
  marked_ = newest_;
}

void ClockWatch::CheckWentOn(std::chrono::milliseconds span) {
  Look();
  for (const auto& [gid, now] : newest_) {
    const auto& ranges = world_.catalog.slots();
    const auto owns = [gid = gid](const catalog::SlotRange& range) { return range.gid() == gid; };
    if (std::none_of(ranges.begin(), ranges.end(), owns)) continue;  // it got no write
    const storage::SystemRecord& then = marked_[gid];
    const int64_t passed_ms = now.log_time_ms - then.log_time_ms;
    if (now.applied_term != then.applied_term || passed_ms >= span.count() / 2) continue;
    world_.Problem(fmt::format("log time of group {} stands still: {} ms in more than {} ms", gid,
                               passed_ms, span.count()));
  }
}

void ClockWatch::Look() {
  Seen seen{.at = world_.loop.Now(), .latest_ms = 0, .reached_ms = INT64_MAX};
  for (const auto& group : cluster_.groups()) {
    if (group->gid() != 0) seen.latest_ms = std::max(seen.latest_ms, Latest(*group));
  }
  for (const auto& group : cluster_.groups()) {
    if (group->gid() == 0 || world_.IsRetired(group->gid())) continue;
    Look(*group, Latest(*group));
    seen.reached_ms = std::min(seen.reached_ms, newest_[group->gid()].log_time_ms);
  }
  seen_.push_back(seen);
  if (!world_.scenario.Has(Fault::kClock)) return;
  const auto is_ahead = [&seen](const auto& group) {
    return group.second.log_time_ms - seen.reached_ms > kPartedMs;
  };
  const bool all_run = seen.reached_ms >= kEpochMs;
  world_.log_times_are_parted = all_run && std::ranges::any_of(newest_, is_ahead);
  world_.log_times_parted |= world_.log_times_are_parted;
}

void ClockWatch::LookClosely() {
  Look();
  std::vector<int64_t> now_ms;
  for (const auto& group : cluster_.groups()) {
    const SimServer* leader = group->leader();
    if (group->gid() == 0 || leader == nullptr || world_.IsRetired(group->gid())) continue;
    now_ms.push_back(leader->kv()->replica().LogNowMs());
  }
  if (now_ms.empty()) return;
  const auto [earliest_ms, latest_ms] = std::ranges::minmax(now_ms);
  if (latest_ms - earliest_ms <= kPartedMs) return;
  world_.trace.Note("clocks", "the leaders' log times are {} ms apart", latest_ms - earliest_ms);
  world_.log_times_parted = world_.log_times_are_parted = true;
}

int64_t ClockWatch::Latest(const ServerGroup& group) {
  const int64_t now_ms =
      kEpochMs + std::chrono::duration_cast<std::chrono::milliseconds>(world_.loop.Now()).count();
  std::vector<int64_t> ahead_ms;
  for (const auto& server : group.servers()) {
    ahead_ms.push_back(server->machine().clock.MostAheadMs());
  }
  std::sort(ahead_ms.begin(), ahead_ms.end(), std::greater<>());
  // A new leader's credit never passes the fastest clock.
  const int64_t by_two_ms =
      std::min(ahead_ms[0], ahead_ms[HadOneVoter(group) ? 0 : 1] + RebootErrorMs(group));
  return now_ms + by_two_ms + kToleranceMs;
}

int64_t ClockWatch::RebootErrorMs(const ServerGroup& group) {
  std::vector<int64_t> forward_ms = {0, 0};
  bool rebooted = false;
  for (const auto& server : group.servers()) {
    Jumps& jumps = jumps_[server.get()];
    const int64_t ahead_ms = server->machine().clock.AheadMs();
    const int64_t gain_ms = ahead_ms - std::exchange(jumps.ahead_ms, ahead_ms);
    if (gain_ms > kLookEvery.count()) jumps.forward_ms += gain_ms;  // drift gains far less
    forward_ms.push_back(jumps.forward_ms);
    rebooted = rebooted || server->power_losses() > 0;
  }
  std::sort(forward_ms.begin(), forward_ms.end(), std::greater<>());
  return rebooted ? forward_ms[1] : 0;
}

void ClockWatch::Look(const ServerGroup& group, int64_t latest_ms) {
  storage::SystemRecord& newest = newest_[group.gid()];
  for (const auto& server : group.servers()) {
    if (server->member() == nullptr) continue;
    auto record = storage::ReadSystemRecord(server->member()->engine());
    if (!record.ok()) continue;
    if (record->log_time_ms > latest_ms) {
      world_.Problem(fmt::format("log time of {} is {} ms ahead of what {} clocks said",
                                 server->name(), record->log_time_ms - latest_ms + kToleranceMs,
                                 HadOneVoter(group) ? 1 : 2));
    }
    if (record->applied_index > newest.applied_index) newest = *std::move(record);
  }
}

bool ClockWatch::HadOneVoter(const ServerGroup& group) {
  for (const auto& server : group.servers()) {
    if (server->member() == nullptr) continue;
    const raftnode::Membership members = server->member()->group().membership();
    if (members.conf.voters.size() == 1) had_one_voter_.insert(group.gid());
  }
  return had_one_voter_.contains(group.gid());
}

}  // namespace kdb::sim
