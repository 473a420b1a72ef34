// Chooses a point, or names other times, if the store lacks objects. A replica of a bucket does so
// for a while.
#include <fmt/format.h>

#include <utility>

#include "pkg/backup/complete_times.h"
#include "pkg/backup/restore/point.h"
#include "pkg/backup/restore/point_errors.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"

namespace kdb::backup {

absl::Status PointFinder::CheckPiecesOf(const Point& point) {
  KDB_ASSIGN_OR_RETURN(const PieceSizes sizes, repository_.ListPieces());
  backuppb::Manifest used;
  for (const GroupPoint& group : point.groups) *used.add_groups() = group.backup;
  return CheckPieces(used, sizes);
}

// If no complete backup helps, a point with missing pieces stands: it restores the other groups.
absl::StatusOr<Point> PointFinder::AroundMissing(const Choice& choice, absl::StatusOr<Point> first,
                                                 const absl::Status& missing) {
  KDB_ASSIGN_OR_RETURN(CompleteTimes complete, CompleteTimes::Read(repository_, inventory_));
  if (!choice.at_ms) {
    KDB_ASSIGN_OR_RETURN(const std::vector<Window> windows, complete.Windows(choice.allow_stale));
    const std::vector<Window> listed = WindowsOf(inventory_, choice.allow_stale);
    if (!windows.empty() && windows.back().to_ms < listed.back().to_ms) {
      return absl::DataLossError(fmt::format(
          "the store lacks objects of its newest moment: {}. The nearest time that can be restored "
          "is {}",
          MessageWithoutTimes(missing), FormatTime(windows.back().to_ms)));
    }
  }
  if (!complete.incomplete().empty() && !complete.inventory().backups.empty()) {
    absl::StatusOr<Point> other = PointFinder(repository_, complete.inventory()).Choose(choice);
    if (!other.ok() && !IsObjectError(other.status())) return other;
    const bool older = other.ok() && first.ok() && other->mark.time_ms() < first->mark.time_ms();
    if (!first.ok() || (other.ok() && !older)) return other;
  }
  if (first.ok()) first->warnings.emplace_back(missing.message());
  return first;
}

absl::Status PointFinder::WithWindows(const absl::Status& error, bool with_stale) const {
  std::string windows = DescribeWindows(WindowsOf(inventory_, with_stale));
  windows.pop_back();
  return {error.code(), fmt::format("{}. These times are in the store:\n{}",
                                    std::string(error.message()), windows)};
}

absl::Status PointFinder::WithNearest(const absl::Status& error, const Point& point, uint64_t gid,
                                      uint64_t good_index) {
  return Refuse(error, point.mark.time_ms(), point.timeline, gid, good_index);
}

}  // namespace kdb::backup
