#include "pkg/testing/sim/expiry/bounds_watch.h"

#include <algorithm>
#include <cmath>

#include "pkg/base/settled_clock.h"
#include "pkg/testing/sim/floor/old_cluster.h"

namespace kdb::sim {
namespace {

constexpr int64_t kFailoverDelayMs = 1000;

int64_t ErrorOfClock(SimServer& server) { return server.machine().clock.AheadMs(); }

}  // namespace

void BoundsWatch::Range::Add(Range other) {
  low = std::min(low, other.low);
  high = std::max(high, other.high);
}

void BoundsWatch::Look() {
  std::optional<Range> all;
  double drift_ms = 0;
  for (const auto& servers : cluster_.groups()) {
    if (servers->gid() == 0) continue;
    const int64_t error_ms = ErrorOfClock(*servers->servers().front());
    const auto [entry, is_new] = groups_.try_emplace(servers->gid());
    Group& group = entry->second;
    if (is_new) {
      // The first leader on old data takes over from another one, and has no anchor.
      if (world_.old_cluster != nullptr) group.term = OldCluster::kTerm;
      group.most = group.followed = {error_ms, error_ms};
      for (const auto& server : servers->servers()) {
        machines_[server->endpoint()].errors = group.most;
        machines_[server->endpoint()].error_ms = error_ms;
      }
    }
    LookAt(*servers, group);
    if (!all) all = group.most;
    all->Add(group.most);
    drift_ms += group.drift_ms;
  }
  const Timeline::Time now = world_.loop.Now();
  world_.expiry.skew_ms.Set(now, all.value_or(Range()).width() + std::llround(drift_ms));
  world_.expiry.watched = true;
  NoteOwners();
  looked_at_ = now;
}

void BoundsWatch::LookAt(const ServerGroup& servers, Group& group) {
  Range all = group.most;
  for (const auto& server : servers.servers()) {
    Machine& machine = machines_[server->endpoint()];
    const int64_t error_ms = ErrorOfClock(*server);
    machine.errors.Add({error_ms, error_ms});
    all.Add(machine.errors);
    const std::chrono::milliseconds step(error_ms - std::exchange(machine.error_ms, error_ms));
    machine.jumped_forward |= step > SettledClock::kMaxStep;
    const bool rebooted =
        std::exchange(machine.power_losses, server->power_losses()) != server->power_losses();
    if (rebooted || !server->identity().birth) {
      machine.anchored = false;
      machine.anchored_after.reset();
    }
  }
  NoteDrift(servers, group);
  ExpiryBounds::Group& bounds = world_.expiry.groups[servers.gid()];
  if (const SimServer* leader = servers.leader()) {
    if (all.width() > group.most.width()) {
      const raft::ConfState conf = leader->member()->group().membership().conf;
      AddMajority(servers, conf.voters, group.most);
      if (!conf.voters_outgoing.empty()) AddMajority(servers, conf.voters_outgoing, group.most);
    }
    NoteLag(servers, all, group, bounds.lag_ms);
    NoteAnchors(servers, *leader);
  }
  const Timeline::Time now = world_.loop.Now();
  group.followed.Add(group.most);
  bounds.moved_ms.Set(now, group.followed.width() + std::llround(group.drift_ms));
  bounds.delay_ms.Set(now, std::min(group.most.low - all.low, group.failovers * kFailoverDelayMs));
}

// Log time follows the monotonic clock of one leader after the other.
void BoundsWatch::NoteDrift(const ServerGroup& servers, Group& group) const {
  double fastest = 1;
  double slowest = 1;
  for (const auto& server : servers.servers()) {
    const double rate = 1 / server->machine().clock.timer_rate();
    fastest = std::max(fastest, rate);
    slowest = std::min(slowest, rate);
  }
  const Timeline::Time now = world_.loop.Now();
  const std::chrono::duration<double, std::milli> passed = now - looked_at_.value_or(now);
  group.drift_ms += (fastest - slowest) * passed.count();
}

// Takes the majority of these voters whose clocks have been the least wrong.
void BoundsWatch::AddMajority(const ServerGroup& servers, const std::vector<raft::NodeId>& voters,
                              Range& most) const {
  std::vector<Range> clocks;
  for (const auto& server : servers.servers()) {
    const std::optional<catalog::Member> self = server->identity().self();
    if (!self || !std::ranges::binary_search(voters, self->id())) continue;
    clocks.push_back(machines_.at(server->endpoint()).errors);
    clocks.back().Add(most);
  }
  std::ranges::stable_sort(clocks, {}, &Range::width);
  clocks.resize(std::min(clocks.size(), voters.size() / 2 + 1));
  for (const Range& errors : clocks) most.Add(errors);
}

// "Most members have rebooted, and most clocks have moved forward during that outage or in the
// minute before it." An anchor can lack a jump that log time has. A run's faults last under a
// minute.
bool BoundsWatch::MayOverstateOutage(const ServerGroup& servers) const {
  size_t rebooted = 0;
  size_t jumped = 0;
  for (const auto& server : servers.servers()) {
    const Machine& machine = machines_.at(server->endpoint());
    rebooted += machine.anchored ? 0 : 1;
    jumped += machine.jumped_forward ? 1 : 0;
  }
  return std::min(rebooted, jumped) > world_.scenario.servers / size_t{2};
}

// "That takes a restart of most members, and a member with a slow clock that has rebooted." An
// anchor file can be older than the last entry, so a restarted member may have no proven anchor.
bool BoundsWatch::MayUnderstateOutage(const ServerGroup& servers, const Range& most) const {
  size_t restarted = 0;
  bool slow_clock_counts = false;
  for (const auto& server : servers.servers()) {
    const Machine& machine = machines_.at(server->endpoint());
    restarted += server->life() == machine.life_under_leader ? 0 : 1;
    slow_clock_counts |= !machine.anchored && machine.errors.low < most.low;
  }
  return slow_clock_counts && restarted > world_.scenario.servers / size_t{2};
}

// A new leader without a proven anchor may lag by all that a clock was set back, until its log time
// has caught up.
void BoundsWatch::NoteLag(const ServerGroup& servers, const Range& all, Group& group,
                          Timeline& lag_ms) {
  const SimServer& leader = *servers.leader();
  const raft::Term term = leader.member()->group().leadership().term;
  int64_t most_ms = lag_ms.last();
  if (term > group.term && group.term != 0) {
    ++group.failovers;
    if (!machines_[leader.endpoint()].anchored || MayUnderstateOutage(servers, group.most)) {
      most_ms = all.width();
    }
    if (MayOverstateOutage(servers)) group.followed.Add(all);
  }
  group.term = std::max(group.term, term);
  const Timeline::Time now = world_.loop.Now();
  const int64_t right_ms = kEpochMs + now / std::chrono::milliseconds(1) + group.most.low;
  const int64_t behind_ms = right_ms - leader.kv()->replica().state().applied_log_time_ms();
  lag_ms.Set(now, std::clamp<int64_t>(behind_ms, 0, most_ms));
}

// A member has an anchor once it has applied an entry that was stamped since its machine's boot.
void BoundsWatch::NoteAnchors(const ServerGroup& servers, const SimServer& leader) {
  for (const auto& server : servers.servers()) {
    Machine& machine = machines_[server->endpoint()];
    machine.life_under_leader = server->life();
    if (machine.anchored || server->member() == nullptr) continue;
    if (machine.anchored_after) {
      machine.anchored = server->member()->node().Status().applied > *machine.anchored_after;
    } else {
      machine.anchored_after = leader.member()->node().Status().last_index + 1;
    }
  }
}

void BoundsWatch::NoteOwners() {
  world_.expiry.slots_move = world_.scenario.moves;
  if (std::exchange(catalog_version_, world_.catalog.version()) == world_.catalog.version()) return;
  for (const catalog::SlotRange& range : world_.catalog.slots()) {
    for (uint32_t slot = range.first(); slot <= range.last(); ++slot) {
      world_.expiry.owners[static_cast<shard::Slot>(slot)].Set(
          looked_at_ ? world_.loop.Now() : Timeline::Time(0), static_cast<int64_t>(range.gid()));
    }
  }
}

}  // namespace kdb::sim
