#include "operator/tasks/scaling_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <vector>

#include "pkg/shard/goal.h"

namespace kdb::tasks {
namespace {

// Leaders report every second.
constexpr uint64_t kOldestReportMs = 30'000;

Outcome AwaitReport(const Scope& scope, uint64_t gid) {
  return Wait(ScalingReason(scope), fmt::format("waiting for group {} to report its size", gid),
              OnServers());
}

Outcome CheckDisk(const metapb::GroupUsage& usage, uint64_t incoming) {
  if (usage.disk_bytes() == 0) return Done();  // its file system does not tell
  const uint64_t used = usage.disk_bytes() - std::min(usage.disk_bytes(), usage.disk_free_bytes());
  const uint64_t percent = (used + incoming) * 100 / usage.disk_bytes();
  if (percent < usage.disk_warn_percent()) return Done();
  return Fail("NoRoom",
              fmt::format("the data of the leaving groups would fill the disk of group {} to {} %, "
                          "and disk-warn is {} %: raise spec.shards.storage.size, delete data, or "
                          "keep more groups",
                          usage.gid(), percent, usage.disk_warn_percent()));
}

using BytesByGroup = std::map<uint64_t, uint64_t>;

// Until the slots are measured, those of a group count as equally large.
Outcome EstimateByCounts(const Scope& scope, const std::vector<uint64_t>& gids,
                         BytesByGroup* incoming) {
  const shard::SlotGroups slots = shard::LayoutOf(scope.catalog->slots());
  const shard::SlotGroups goal = shard::GoalOf(*scope.catalog, slots, gids);
  for (const shard::PlannedMove& move : shard::MovesBetween(slots, goal)) {
    const metapb::GroupUsage* source = UsageOf(scope, move.from);
    if (source == nullptr) return AwaitReport(scope, move.from);
    const auto owned = static_cast<uint64_t>(std::count(slots.begin(), slots.end(), move.from));
    (*incoming)[move.to] += source->bytes() * move.slots.size() / owned;
  }
  return Done();
}

Outcome EstimateGrowth(const Scope& scope, const std::vector<uint64_t>& gids,
                       BytesByGroup* incoming) {
  const absl::StatusOr<metapb::Plan> plan = scope.database.PlanGroups(gids);
  if (!plan.ok()) return Retry(ScalingReason(scope), plan.status());
  if (!plan->measured()) return EstimateByCounts(scope, gids, incoming);
  for (const auto& group : plan->groups()) {
    const uint64_t before = group.before().bytes(), after = group.after().bytes();
    if (after > before) (*incoming)[group.gid()] = after - before;
  }
  return Done();
}

}  // namespace

const metapb::GroupUsage* UsageOf(const Scope& scope, uint64_t gid) {
  for (const metapb::GroupUsage& usage : scope.moves->groups()) {
    if (usage.gid() == gid && usage.age_ms() <= kOldestReportMs) return &usage;
  }
  return nullptr;
}

std::string ScalingReason(const Scope& scope) {
  const Roster& roster = scope.roster;
  for (const Gids* gids : {&roster.core, &roster.waiting}) {
    if (!std::includes(roster.chosen.begin(), roster.chosen.end(), gids->begin(), gids->end())) {
      return "ScalingIn";
    }
  }
  return "ScalingOut";
}

std::string ProgressOfSlots(const Scope& scope) {
  uint64_t sent = 0;
  if (scope.moves) {
    for (const metapb::MoveView& move : scope.moves->moves()) sent += move.progress().bytes_sent();
  }
  return fmt::format("{} {}", scope.SlotsLeft(), sent);
}

Outcome CheckMeta(const Scope& scope) {
  if (!scope.floor.done()) return scope.floor;
  return scope.moves
             ? Done()
             : Wait(ScalingReason(scope), "waiting for meta's leader to answer", OnServers());
}

Outcome CheckScaling(Scope& scope, const Outcome& calm) {
  if (Outcome outcome = CheckRecordedCommands(scope); !outcome.done()) return outcome;
  if (!calm.done()) return calm;
  if (Outcome outcome = CheckMeta(scope); !outcome.done()) return outcome;
  return CheckCountedCommands(scope);
}

Outcome CheckRoom(const Scope& scope, const Gids& gids) {
  const Gids owners = SlotOwners(*scope.catalog);
  if (std::includes(gids.begin(), gids.end(), owners.begin(), owners.end())) return Done();
  BytesByGroup incoming;
  Outcome estimate = EstimateGrowth(scope, {gids.begin(), gids.end()}, &incoming);
  if (!estimate.done()) return estimate;
  for (const auto& [gid, bytes] : incoming) {
    const metapb::GroupUsage* target = UsageOf(scope, gid);
    if (target == nullptr) return AwaitReport(scope, gid);
    if (Outcome outcome = CheckDisk(*target, bytes); !outcome.done()) return outcome;
  }
  return Done();
}

}  // namespace kdb::tasks
