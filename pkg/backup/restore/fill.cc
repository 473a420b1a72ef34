#include "pkg/backup/restore/fill.h"

#include <fmt/format.h>

#include <span>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/backup/restore/slot_sender.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {

absl::Status FillFrom(const storage::Engine& state, uint64_t gid,
                      std::span<const shard::Slot> slots, const Progress& progress,
                      ImportTarget& target, FillPlan& plan) {
  SlotSender sender(state, gid, progress, target, plan);
  KDB_RETURN_IF_ERROR(sender.Load(slots));
  uint64_t last_owner = 0;
  for (const auto& [owner, portion] : CutIntoPortions(slots, plan.owners)) {
    const bool is_first = std::exchange(last_owner, owner) != owner;
    if (is_first) KDB_RETURN_IF_ERROR(sender.ChooseClock());
    const absl::Status sent = sender.Transfer(owner, portion, /*with_shared=*/is_first);
    if (!sent.ok()) return WithContext(fmt::format("cannot fill group {}", owner), sent);
  }
  return absl::OkStatus();
}

absl::Status Fill(Repository& repository, const Point& point, const ReplayOptions& options,
                  ImportTarget& target, FillPlan& plan) {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (plan.done[slot]) plan.serving.insert(plan.owners[slot]);
  }
  auto send = [&](const GroupPoint& group, const ReplayedGroup& state,
                  std::span<const shard::Slot> slots) {
    plan.calendars[group.mark.gid()] = CalendarAt(point.mark, group.mark.gid());
    return FillFrom(state.engine(), group.mark.gid(), slots, options.progress, target, plan);
  };
  return ReplayPoint(repository, point, options, send,
                     {.skipped = plan.done, .go_on_after_damage = true});
}

}  // namespace kdb::backup
