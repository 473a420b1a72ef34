// The rules for marks of servers of release 0.3.0, which have only an index and the keys.
#include <fmt/format.h>

#include <algorithm>

#include "pkg/backup/marks.h"
#include "pkg/backup/restore/point.h"
#include "pkg/backup/restore/point_errors.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// Two archives may write at once, and their marks are in no order if they are this close.
constexpr int64_t kMarksOverlapMs = 200;
// Log time may be a second off, and an entry takes time to commit. A member that hung made a mark
// of release 0.3.0 two seconds late.
constexpr int64_t kStampNearMarkMs = 1800;

// False: the entries around the group's mark were logged seconds away from `time_ms`. Missing and
// damaged objects prove nothing; a replay reports them.
absl::StatusOr<bool> WasAt(StoredLog& log, const backuppb::GroupMark& mark, int64_t time_ms) {
  auto fits = [&](const raftpb::Entry& entry) {
    const int64_t later_ms = StampOf(entry).value_or(time_ms) - time_ms;
    return (entry.index() <= mark.index() ? later_ms : -later_ms) <= kStampNearMarkMs;
  };
  for (const uint64_t index : {mark.index(), mark.index() + 1}) {
    const absl::StatusOr<backuppb::Segment> segment = log.Around(mark.gid(), index);
    if (IsObjectError(segment.status())) continue;
    KDB_RETURN_IF_ERROR(segment.status());
    if (!std::ranges::all_of(segment->entries(), fits)) return false;
  }
  return true;
}

}  // namespace

// A mark of servers of release 0.3.0 may be late or have a wrong time, so the log must confirm it.
absl::StatusOr<Point> PointFinder::AtOldMark(const Neighbours& around, int64_t time_ms,
                                             bool allow_stale) {
  const backuppb::Mark& mark = around.before->mark;
  const int64_t age_ms = time_ms - mark.time_ms();
  if (age_ms > kOldMarkReachMs) {
    return NameTimes(NotRestorable(time_ms, "the archive has a gap there"), mark.time_ms(),
                     around.after ? around.after->mark.time_ms() : BackupAfter(time_ms));
  }
  KDB_ASSIGN_OR_RETURN(Point point, OfMark(*around.before));
  bool changed = false;
  for (const GroupPoint& group : point.groups) {
    if (group.mark.stale()) continue;
    changed |= !around.after || IndexOf(around.after->mark, group.mark.gid()) != group.mark.index();
    KDB_ASSIGN_OR_RETURN(const bool right,
                         WasAt(Log(around.before->span.timeline), group.mark, mark.time_ms()));
    if (!right) point.mark.set_untimed(true);
  }
  if (point.mark.untimed() && !allow_stale) {
    return NameTimes(NotRestorable(time_ms,
                                   "the log shows that the recovery point is late or has the time "
                                   "of a wrong clock; --allow-stale accepts it"),
                     BackupUpTo(time_ms)->mark.time_ms(), BackupAfter(time_ms));
  }
  if (changed && age_ms > 0) {
    point.warnings.push_back(
        fmt::format("release 0.3.0 archived only its recovery points: the state lacks the writes "
                    "of the last {} ms",
                    age_ms));
  }
  return point;
}

// Release 0.3.0 went on with its chain when the cluster had gone back in time. Its marks have no
// digest, so all of them since the backup serve as evidence.
absl::Status PointFinder::FollowOldMarks(Point& point) {
  const auto base = std::ranges::find(inventory_.backups, point.backup_id, &BackupSummary::id);
  if (IsDated(base->mark)) return absl::OkStatus();
  std::vector<MarkSpan> spans;  // from the last one that began before the backup
  for (const MarkSpan& span : inventory_.marks) {
    if (span.timeline != point.timeline || span.first_ms > point.mark.time_ms()) continue;
    if (span.first_ms <= base->mark.time_ms()) spans.clear();
    spans.push_back(span);
  }
  backuppb::Mark previous;
  for (const MarkSpan& span : spans) {
    KDB_ASSIGN_OR_RETURN(const backuppb::Marks marks, ReadMarks(span));
    for (const backuppb::Mark& mark : marks.marks()) {
      if (mark.time_ms() > point.mark.time_ms()) break;
      if (mark.time_ms() <= base->mark.time_ms()) previous = mark;
      if (mark.time_ms() <= EndOf(previous) + kMarksOverlapMs) continue;
      for (const backuppb::GroupMark& group : mark.groups()) {
        const backuppb::GroupMark* earlier = FindMark(previous, group.gid());
        if (earlier == nullptr || !WentBack(*earlier, group)) continue;
        return NameTimes(
            absl::DataLossError(fmt::format(
                "group {} went back from entry {} to {} at {}, and the archive has mixed the two "
                "histories",
                group.gid(), earlier->index(), group.index(), FormatTime(mark.time_ms()))),
            previous.time_ms(), BackupAfter(mark.time_ms()));
      }
      AddChecks(mark, point);
      previous = mark;
    }
  }
  return absl::OkStatus();
}

}  // namespace kdb::backup
