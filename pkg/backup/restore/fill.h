// Sends a point's slots to their new groups. It is a move without a source (design 5), so it serves
// any number of groups and replicas.
#pragma once

#include <bitset>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>

#include "pkg/backup/restore/import_target.h"
#include "pkg/backup/restore/replay.h"
#include "pkg/exec/log_calendar.h"
#include "pkg/shard/rebalance.h"

namespace kdb::backup {

// The number of a restore's move, and so the slots' epoch. It is that of a first assignment, and
// below the number of every move that meta can plan.
inline constexpr uint64_t kRestoreMove = 1;

struct FillPlan {
  shard::SlotGroups owners{};       // the new group of each slot
  std::bitset<shard::kSlots> done;  // the group owns it already
  std::set<uint64_t> serving;       // the new groups that own slots; the fill adds to them
  // Above that of any earlier run on these groups. Each failed portion takes the next number.
  uint64_t attempt = 1;
  uint64_t move = kRestoreMove;
  uint64_t least_rev = 0;  // the new groups' rev becomes at least this, and at least the source's
  // The wall time of a restore. A hold on expiry goes on from then, for the time that it had left
  // and at least an hour. 0: it keeps its end.
  int64_t now_ms = 0;
  int64_t held_until_ms = 0;   // the fill sets it to the first end of such a hold
  bool dropped_limit = false;  // the fill sets it if database 0 had a limit
  // By old group. The new groups convert its times, and so do not take over a log time that is
  // ahead. Fill sets them from the point's mark.
  std::map<uint64_t, exec::LogCalendar> calendars = {};
  // Runs when a group owns a portion. An error ends the fill. It may be null.
  std::function<absl::Status(uint64_t gid, std::span<const shard::Slot> slots)> on_owned = nullptr;
  // Runs before ops are sent again to a group that has not answered. The same applies.
  std::function<absl::Status(uint64_t gid)> before_retry = nullptr;
};

// Fills the slots that are not done, and adds them to plan.done. Slots that no group ever had stay
// as they are. Where a group of the backup is damaged, it goes on with the others, and then fails.
absl::Status Fill(Repository& repository, const Point& point, const ReplayOptions& options,
                  ImportTarget& target, FillPlan& plan);

// Fills these slots from `state`, which is that of the old group `gid`, and adds them to plan.done.
absl::Status FillFrom(const storage::Engine& state, uint64_t gid,
                      std::span<const shard::Slot> slots, const Progress& progress,
                      ImportTarget& target, FillPlan& plan);

}  // namespace kdb::backup
