#include "pkg/backup/restore/point_replay.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "pkg/backup/marks.h"
#include "pkg/backup/restore/decisions.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

std::vector<shard::Slot> SlotsWithout(const GroupPoint& group, const exec::SlotSet& left_out) {
  std::vector<shard::Slot> slots = group.slots;
  std::erase_if(slots, [&](shard::Slot slot) { return left_out[slot]; });
  return slots;
}

// Every home has a higher id than its lenders, so it comes first if any loan is open.
std::vector<const GroupPoint*> GroupsToReplay(const Point& point, const exec::SlotSet& skipped) {
  auto supplies = [&](const GroupPoint& group) { return !SlotsWithout(group, skipped).empty(); };
  std::vector<const GroupPoint*> groups;
  bool any_loan = false;
  for (const GroupPoint& group : point.groups) {
    auto waits = [&](const GroupPoint& lender) {
      return MayDecideFor(group.mark, lender.mark) && supplies(lender);
    };
    if (supplies(group) || std::ranges::any_of(point.groups, waits)) groups.push_back(&group);
    any_loan |= !group.mark.loans().empty();
  }
  if (any_loan) {
    std::ranges::sort(groups, std::greater(),
                      [](const GroupPoint* group) { return group->mark.gid(); });
  }
  return groups;
}

}  // namespace

absl::Status ReplayPoint(Repository& repository, const Point& point, const ReplayOptions& options,
                         UseGroup use, const PointReplayOptions& part) {
  Decisions decisions(options.fs, options.dir + ".decisions", point);
  auto replay = [&](const GroupPoint& group) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const auto state,
                         ReplayedGroup::Replay(repository, point, group, options));
    KDB_RETURN_IF_ERROR(decisions.Collect(group, state->engine()));
    KDB_ASSIGN_OR_RETURN(const exec::SlotSet undecided, decisions.Settle(group, state->engine()));
    const std::vector<shard::Slot> slots = SlotsWithout(group, part.skipped | undecided);
    return slots.empty() ? absl::OkStatus() : use(group, *state, slots);
  };
  absl::Status damage;
  for (const GroupPoint* group : GroupsToReplay(point, part.skipped)) {
    absl::Status status = replay(*group);
    if (status.ok()) continue;
    const bool damaged = absl::IsDataLoss(status) || absl::IsNotFound(status);
    if (!damaged || !part.go_on_after_damage) return status;
    damage.Update(absl::DataLossError(status.message()));
  }
  return damage;
}

}  // namespace kdb::backup
