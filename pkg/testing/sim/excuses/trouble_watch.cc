#include "pkg/testing/sim/excuses/trouble_watch.h"

#include <algorithm>
#include <utility>

#include "pkg/base/settled_clock.h"
#include "pkg/testing/sim/kv_member.h"

namespace kdb::sim {
namespace {

// A healthy group applies an entry within this time.
constexpr std::chrono::milliseconds kHealthyApply{100};
// A proxy leaves a silent leader after 1 s, and asks another silent member for 850 ms. Both waits
// double while an outage lasts, so the length of the outage comes on top, up to their limits.
constexpr std::chrono::milliseconds kSearchTime{2500};
constexpr std::chrono::seconds kLongestBackoff{10};
// From a difference of one second, cross-shard transactions convert times.
constexpr int64_t kInStepMs = 900;

void NoteSince(bool holds, Troubles::Time now, std::optional<Troubles::Time>& since) {
  since = holds ? std::optional(since.value_or(now)) : std::nullopt;
}

}  // namespace

void TroubleWatch::Look() {
  // "Failover needs neither the meta group nor the Kubernetes operator." A move does need meta.
  // One group's outage excuses all clients, because each of them uses all groups. A dead group
  // "delays only the connections that use it", which gray/overloads.h checks.
  bool all_serve = !world_.scenario.moves || Serves(*cluster_.groups().front());
  for (const ServerGroup* group : ShardGroups()) all_serve &= Serves(*group);
  NoteService(all_serve);
  const Time now = world_.loop.Now();
  if (IsHindered()) world_.troubles.NoteHindrance(now);
  if (!world_.scenario.Has(Fault::kClock)) return;
  // The replicated clock "ignores jumps that last under 5 seconds", also the jump back to the right
  // time. The groups do not follow at the same moment, so the last one gets as much time again.
  if (!ClocksAreInStep()) clocks_parted_at_ = now;
  NoteSince(now > clocks_parted_at_ + 2 * SettledClock::kSettleTime, now,
            world_.troubles.in_step_since);
}

bool TroubleWatch::Serves(const ServerGroup& group) {
  SimServer* leader = group.leader();
  if (leader == nullptr) return false;
  const raft::RaftStatus status = leader->member()->node().Status();
  const Time now = world_.loop.Now();
  Goal& goal = goals_[group.gid()];
  const bool same_term = goal.term == status.term;
  if (!same_term || status.applied >= goal.index) goal = {status.term, status.last_index, now};
  return same_term && now - goal.since <= kHealthyApply && !leader->machine().stalled() &&
         ReachesProxies(*leader);
}

bool TroubleWatch::ReachesProxies(const SimServer& leader) const {
  return std::ranges::none_of(cluster_.proxies(), [&](const auto& proxy) {
    return world_.network.IsCut(proxy->endpoint(), leader.endpoint()) ||
           world_.network.IsCut(leader.endpoint(), proxy->endpoint());
  });
}

void TroubleWatch::NoteService(bool all_serve) {
  const Time now = world_.loop.Now();
  const Time last_look = std::exchange(looked_at_, now);
  if (!all_serve) {
    outage_since_ = outage_since_.value_or(now);
    served_since_ = now;
    return;
  }
  const Time backoff =
      std::min<Time>(served_since_ - outage_since_.value_or(served_since_), kLongestBackoff);
  if (now - served_since_ < kSearchTime + backoff) return;
  outage_since_.reset();
  world_.troubles.served_at = now;
  world_.troubles.spare.NoteService(last_look, now);
}

// "Commands on a migrating slot pause briefly". A proxy may ask a member that is down before it
// asks the leader. The class Faults notes all other hindrances.
bool TroubleWatch::IsHindered() const {
  return outage_since_.has_value() || !world_.catalog.moves().empty() ||
         !std::ranges::all_of(cluster_.servers(), &SimServer::running);
}

// One wrong clock in a group is no excuse, unless the group may have had a single voter.
bool TroubleWatch::ClocksAreInStep() const {
  std::vector<int64_t> clocks_ms;
  for (const ServerGroup* group : ShardGroups()) {
    std::vector<int64_t> own;
    for (const auto& server : group->servers()) own.push_back(server->machine().clock.WallMillis());
    std::ranges::sort(own);
    const bool has_majority = own.size() >= 3 && !world_.scenario.Has(Fault::kMembers);
    const ptrdiff_t outliers = has_majority ? 1 : 0;
    clocks_ms.insert(clocks_ms.end(), own.begin() + outliers, own.end() - outliers);
  }
  const auto [earliest, latest] = std::ranges::minmax(clocks_ms);
  return latest - earliest <= kInStepMs && !world_.log_times_are_parted;
}

std::vector<const ServerGroup*> TroubleWatch::ShardGroups() const {
  std::vector<const ServerGroup*> groups;
  for (const auto& group : cluster_.groups()) {
    if (group->gid() != 0 && !world_.IsRetired(group->gid())) groups.push_back(group.get());
  }
  return groups;
}

}  // namespace kdb::sim
