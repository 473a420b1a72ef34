#include "pkg/backup/restore/point_replay.h"

#include <algorithm>
#include <cstddef>
#include <tuple>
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

// Chooses the order of the replays. A group comes after the homes that may have decisions for it.
class ReplayOrder {
 public:
  struct Step {
    const GroupPoint* group = nullptr;
    bool only_decisions = false;  // the group has to wait for a home, so it is replayed again later
  };

  ReplayOrder(const Point& point, const exec::SlotSet& skipped) {
    for (const GroupPoint& group : point.groups) {
      if (!SlotsWithout(group, skipped).empty()) lenders_.push_back(&group);
    }
    for (const GroupPoint& group : point.groups) {
      if (CountLendersOf(group) > 0) homes_.push_back(&group);
    }
  }

  bool done() const { return lenders_.empty(); }

  // If every group waits, a home that supplies no slots goes first. Otherwise the home with the
  // most lenders is replayed twice, and among equals the smallest.
  Step Next() {
    const auto ready =
        std::ranges::find_if(lenders_, [this](const GroupPoint* group) { return !Waits(*group); });
    if (ready != lenders_.end()) {
      const GroupPoint* group = *ready;
      Drop(*group);
      return {group};
    }
    const GroupPoint* home = std::ranges::max(homes_, {}, [this](const GroupPoint* group) {
      return std::tuple(!std::ranges::count(lenders_, group), CountLendersOf(*group),
                        UINT64_MAX - group->mark.keys());
    });
    std::erase(homes_, home);
    return {home, /*only_decisions=*/true};
  }

  // The group is not replayed again, and no group waits for it.
  void Drop(const GroupPoint& group) {
    std::erase(lenders_, &group);
    std::erase(homes_, &group);
  }

 private:
  bool Waits(const GroupPoint& lender) const {
    return std::ranges::any_of(
        homes_, [&](const GroupPoint* home) { return MayDecideFor(home->mark, lender.mark); });
  }
  ptrdiff_t CountLendersOf(const GroupPoint& home) const {
    return std::ranges::count_if(
        lenders_, [&](const GroupPoint* lender) { return MayDecideFor(home.mark, lender->mark); });
  }

  std::vector<const GroupPoint*> lenders_;  // groups that still have slots to supply
  std::vector<const GroupPoint*> homes_;    // groups whose decisions are not collected yet
};

}  // namespace

absl::Status ReplayPoint(Repository& repository, const Point& point, const ReplayOptions& options,
                         UseGroup use, const PointReplayOptions& part) {
  Decisions decisions(options.fs, options.dir + ".decisions", point);
  auto replay = [&](const GroupPoint& group, bool only_decisions) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const auto state,
                         ReplayedGroup::Replay(repository, point, group, options));
    KDB_RETURN_IF_ERROR(decisions.Collect(group, state->engine()));
    if (only_decisions) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(const exec::SlotSet undecided, decisions.Settle(group, state->engine()));
    const std::vector<shard::Slot> slots = SlotsWithout(group, part.skipped | undecided);
    return slots.empty() ? absl::OkStatus() : use(group, *state, slots);
  };
  absl::Status damage;
  for (ReplayOrder order(point, part.skipped); !order.done();) {
    const auto [group, only_decisions] = order.Next();
    absl::Status status = replay(*group, only_decisions);
    if (status.ok()) continue;
    const bool damaged = absl::IsDataLoss(status) || absl::IsNotFound(status);
    if (!damaged || !part.go_on_after_damage) return status;
    damage.Update(absl::DataLossError(status.message()));
    order.Drop(*group);
  }
  return damage;
}

}  // namespace kdb::backup
