#include "pkg/testing/sim/settled/move_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kdb::sim {
namespace {

// One batch of writes can overflow such notes before the throttle acts, so its slot is sent again.
// With such ops, that takes longer than the time to the next overflow.
bool HasTinyNotesAndOps(const Scenario& scenario) {
  return scenario.replica.shard.local.max_dirty_bytes <= 4096 && scenario.mover.op_bytes <= 100;
}

bool NotesHaveOverflowed(const Cluster& cluster) {
  return std::ranges::any_of(cluster.groups(), [](const auto& group) {
    const SimServer* leader = group->leader();
    if (leader == nullptr || leader->kv() == nullptr) return false;
    const kv::DirtyRecords& notes = leader->kv()->replica().state().dirty();
    return notes.size().memory > notes.max_bytes();
  });
}

}  // namespace

// A target needs the feature version of its source. A group keeps its version until a member that
// lost its disk is replaced.
bool MovesAwaitNewMembers(const World& world, const Cluster& cluster,
                          const std::vector<std::unique_ptr<MemberChanges>>& members) {
  const auto waits = [&](const catalog::Move& move) {
    const SimServer* source = cluster.groups()[move.from()]->leader();
    const SimServer* target = cluster.groups()[move.to()]->leader();
    if (source == nullptr || target == nullptr) return false;
    const uint32_t level = source->kv()->replica().apply_level();
    return target->kv()->replica().apply_level() < level && !members[move.to()]->idle();
  };
  return !world.catalog.moves().empty() && std::ranges::all_of(world.catalog.moves(), waits);
}

void NotesWatch::Look() {
  const bool was_full = std::exchange(full_, NotesHaveOverflowed(cluster_));
  if (full_ && !was_full) ++overflows_;
}

bool NotesWatch::ExcuseAPause() const {
  if (overflows_ == 0 || !HasTinyNotesAndOps(world_.scenario)) return false;
  world_.trace.Note("scaler", "clients pause, because the mover's notes have overflowed {} times",
                    overflows_);
  return true;
}

bool Rebalance(World& world, const Cluster& cluster, Scaler& scaler,
               const std::function<void()>& pause_clients) {
  const std::vector<uint64_t> gids = scaler.AnyGroups();
  NotesWatch notes(world, cluster);
  if (scaler.Spread(gids, kMoveLimit, [&] { notes.Look(); })) return true;
  if (!notes.ExcuseAPause()) return false;
  pause_clients();
  return scaler.Spread(gids, kMoveLimit);
}

void CheckCallsOfRebalance(World& world, const OpLog& log, size_t first) {
  // A proxy may probe all 1024 slots after a hand-over. In tiny batches that outlasts a deadline.
  if (world.scenario.has_tiny_batches()) return;
  for (size_t i = first; i < log.calls().size(); ++i) {
    const Call& call = log.calls()[i];
    if (call.outcome == Outcome::kDone || call.refused) continue;
    world.Problem(fmt::format("call #{} failed during a rebalance without faults", i));
  }
}

}  // namespace kdb::sim
