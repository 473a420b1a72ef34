#include "pkg/backup/point.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {

absl::Status PointFinder::WithWindows(const absl::Status& error, bool with_stale) const {
  std::string windows = DescribeWindows(WindowsOf(inventory_, with_stale));
  windows.pop_back();
  return {error.code(), fmt::format("{}. These times can be restored:\n{}",
                                    std::string(error.message()), windows)};
}

absl::StatusOr<Point> PointFinder::Find(const Choice& choice) {
  if (!choice.backup.empty()) {
    const auto backup = std::ranges::find(inventory_.backups, choice.backup, &BackupSummary::id);
    if (backup != inventory_.backups.end()) return Plan(*backup, backup->mark);
    if (!inventory_.damaged.empty()) return inventory_.damaged.back();
    return absl::NotFoundError(
        fmt::format("cluster {} has no backup \"{}\"; kdb-backup list shows its backups",
                    repository_.cluster_id(), absl::CHexEscape(choice.backup)));
  }
  const std::vector<Window> windows = WindowsOf(inventory_, choice.allow_stale);
  if (choice.at_ms) {
    const int64_t at = *choice.at_ms;
    auto has = [at](const Window& window) { return window.from_ms <= at && at <= window.to_ms; };
    if (std::ranges::any_of(windows, has)) return At(at, choice.allow_stale);
    return WithWindows(absl::NotFoundError(FormatTime(at) + " cannot be restored"),
                       choice.allow_stale);
  }
  if (!inventory_.damaged.empty()) {
    return WithContext("cannot tell which backup is the newest; choose one with --backup or --at",
                       inventory_.damaged.back());
  }
  if (windows.empty())
    return absl::NotFoundError(fmt::format("cluster {} has no backup", repository_.cluster_id()));
  return At(windows.back().to_ms, choice.allow_stale);
}

absl::StatusOr<Point> PointFinder::At(int64_t time_ms, bool allow_stale) {
  const auto& backups = inventory_.backups;
  const auto newest = std::find_if(backups.rbegin(), backups.rend(), [&](const auto& backup) {
    return backup.mark.time_ms() <= time_ms;
  });
  if (newest == backups.rend()) return absl::NotFoundError("no backup is that old");
  if (newest->mark.time_ms() == time_ms) return Plan(*newest, newest->mark);
  KDB_ASSIGN_OR_RETURN(const backuppb::Mark mark, LastMark(time_ms, allow_stale));
  const auto base = std::find_if(newest, backups.rend(),
                                 [&](const auto& backup) { return Precedes(backup.mark, mark); });
  // The mark may have begun before the newest backup's, although it ended later.
  const bool close = mark.time_ms() - newest->mark.time_ms() <= kLongestMarkGap.count();
  if (base != newest && close && !IsStale(mark)) return Plan(*newest, newest->mark);
  if (base == backups.rend()) return absl::NotFoundError("no backup is older than that mark");
  absl::StatusOr<Point> point = Plan(*base, mark);
  if (!absl::IsDataLoss(point.status())) return point;
  // A backup lacks a group that had no slots and did not answer. An older one may have it.
  const auto whole = std::find_if(base, backups.rend(), [&](const auto& backup) {
    return Precedes(backup.mark, mark) &&
           std::ranges::all_of(mark.groups(), [&](const backuppb::GroupMark& group) {
             return !HasSlots(group) || FindMark(backup.mark, group.gid()) != nullptr;
           });
  });
  return whole == base || whole == backups.rend() ? point : Plan(*whole, mark);
}

// Returns an empty mark if there is none.
absl::StatusOr<backuppb::Mark> PointFinder::LastMark(int64_t time_ms, bool allow_stale) {
  auto reach = [time_ms](const MarkSpan& span) { return std::min(span.last_ms, time_ms); };
  const MarkSpan* best = nullptr;
  for (const MarkSpan& span : inventory_.marks) {
    if (span.first_ms > time_ms || (span.stale && !allow_stale)) continue;
    if (best == nullptr || reach(span) >= reach(*best)) best = &span;
  }
  backuppb::Mark last;
  if (best == nullptr) return last;
  backuppb::Marks marks;
  KDB_RETURN_IF_ERROR(repository_.Read(Repository::NameOf(*best), &marks));
  for (const backuppb::Mark& mark : marks.marks()) {
    if (mark.time_ms() <= time_ms) last = mark;
  }
  return last;
}

absl::StatusOr<Point> PointFinder::Plan(const BackupSummary& summary, const backuppb::Mark& mark) {
  KDB_ASSIGN_OR_RETURN(const backuppb::Manifest base, ReadManifest(repository_, summary.id));
  Point point{.backup_id = base.id(), .mark = mark, .catalog = base.catalog(), .groups = {}};
  KDB_ASSIGN_OR_RETURN(const shard::SlotGroups suppliers, SuppliersOf(mark));
  for (const backuppb::GroupMark& group_mark : mark.groups()) {
    const uint64_t gid = group_mark.gid();
    GroupPoint group;
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      if (suppliers[slot] == gid) group.slots.push_back(slot);
    }
    if (group.slots.empty()) continue;
    group.mark = group_mark;
    const auto backup = std::ranges::find(base.groups(), gid, &backuppb::GroupBackup::gid);
    if (backup != base.groups().end()) group.backup = *backup;
    KDB_ASSIGN_OR_RETURN(group.log, Cover(gid, IndexOf(base.mark(), gid), group_mark.index()));
    point.groups.push_back(std::move(group));
  }
  if (mark.time_ms() > base.mark().time_ms())
    KDB_RETURN_IF_ERROR(UpdateUsers(base.mark().time_ms(), point));
  return point;
}

// Segments may overlap, because an archive that was killed uploads some entries again.
absl::StatusOr<std::vector<LogSpan>> PointFinder::Cover(uint64_t gid, uint64_t after,
                                                        uint64_t last) {
  std::vector<LogSpan> cover;
  if (after >= last) return cover;
  if (!logs_) {
    KDB_ASSIGN_OR_RETURN(logs_, repository_.ListLog());
  }
  for (const LogSpan& span : (*logs_)[gid]) {
    if (span.last <= after) continue;
    if (span.first > after + 1) break;
    cover.push_back(span);
    after = span.last;
    if (after >= last) return cover;
  }
  return absl::DataLossError(
      fmt::format("{}/log/{} lacks entry {}", repository_.cluster_id(), gid, after + 1));
}

absl::Status PointFinder::UpdateUsers(int64_t since_ms, Point& point) {
  KDB_ASSIGN_OR_RETURN(const std::vector<int64_t> times, repository_.ListUsers());
  const auto next = std::ranges::upper_bound(times, point.mark.time_ms());
  if (next == times.begin() || *std::prev(next) <= since_ms) return absl::OkStatus();
  backuppb::Users users;
  KDB_RETURN_IF_ERROR(repository_.Read(Repository::UsersName(*std::prev(next)), &users));
  *point.catalog.mutable_users() = users.users();
  return absl::OkStatus();
}

}  // namespace kdb::backup
