#include "pkg/backup/standby/mirror.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/backup/marks.h"
#include "pkg/backup/requests.h"
#include "pkg/backup/restore/decisions.h"
#include "pkg/backup/restore/restore.h"
#include "pkg/backup/standby/copy_memory.h"
#include "pkg/base/apply_levels.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

const backuppb::StandbyCopy* FindCopy(const backuppb::StandbyState& state, uint64_t gid) {
  const auto found = std::ranges::find(state.copies(), gid, &backuppb::StandbyCopy::gid);
  return found == state.copies().end() ? nullptr : &*found;
}

// A slot is filled again if another group supplies it now, or if its group is in `changed`.
void DropOutdatedPortions(const Point& point, const std::set<uint64_t>& changed,
                          backuppb::StandbyState& state) {
  shard::SlotGroups suppliers{};
  for (const GroupPoint& group : point.groups) {
    for (const shard::Slot slot : group.slots) suppliers.at(slot) = group.mark.gid();
  }
  DropFromPortions(
      [&](const backuppb::StandbyPortion& portion, shard::Slot slot) {
        return suppliers.at(slot) != portion.from() || changed.contains(portion.from());
      },
      state);
}

absl::Status SyncFilesIn(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const auto names, fs.List(dir));
  for (const std::string& name : names) {
    KDB_ASSIGN_OR_RETURN(const auto file,
                         fs.Open(fmt::format("{}/{}", dir, name), OpenMode::kReadWrite));
    KDB_RETURN_IF_ERROR(file->Sync());
  }
  return absl::OkStatus();
}

}  // namespace

// Older logs have no digest or no calendar, so a copy could differ unnoticed for good.
absl::Status CheckFollowable(const Point& point, const ReplayOptions& options) {
  for (const GroupPoint& group : point.groups) {
    if (group.mark.apply_level() >= kClockLevel) continue;
    return absl::FailedPreconditionError(
        "the primary's log is too old for a standby: upgrade the primary, and take a new backup");
  }
  const absl::Status replayable = CheckReplayable(point, options);
  return replayable.ok() ? replayable : WithContext("cannot follow the primary", replayable);
}

absl::StatusOr<const Point*> Mirror::RecordedPoint() {
  const backuppb::StandbyState& state = parts_.volume.state();
  if (!state.has_mark()) return nullptr;
  if (!point_) {
    Point point;
    point.mark = state.mark();
    point.catalog = state.catalog();
    KDB_ASSIGN_OR_RETURN(point.groups, GroupsToReplay(point.mark));
    point_ = std::move(point);
  }
  return &*point_;
}

bool Mirror::HasUnsentChanges() const {
  return std::ranges::any_of(parts_.volume.state().copies(),
                             [](const backuppb::StandbyCopy& copy) { return copy.log_size() > 0; });
}

absl::Status Mirror::Close(const absl::Status& outcome) {
  copies_.clear();
  synced_ = false;
  return outcome;
}

absl::Status Mirror::Adopt(const NextPoint& next) {
  KDB_RETURN_IF_ERROR(CheckFollowable(next.point, parts_.replay));
  const absl::Status adopted = ReplayAndRecord(next);
  return adopted.ok() ? adopted : Close(adopted);
}

absl::Status Mirror::Sync() {
  if (synced_) return absl::OkStatus();
  const absl::Status sent = SyncCopies();
  synced_ = true;
  return sent.ok() ? sent : Close(sent);
}

// The settled copies have left the primary's log, so they are never used again.
absl::Status Mirror::Promote() { return Close(SettleAndServe()); }

// Opens the copies that are not open, and replays them to the recorded point.
absl::Status Mirror::OpenCopies() {
  const backuppb::StandbyState& state = parts_.volume.state();
  if (parts_.volume.in_doubt()) KDB_RETURN_IF_ERROR(parts_.volume.Save(state));
  KDB_ASSIGN_OR_RETURN(const Point* point, RecordedPoint());
  if (copies_.empty()) KDB_RETURN_IF_ERROR(parts_.volume.ClearTemp());
  KDB_RETURN_IF_ERROR(parts_.volume.DeleteUnused());
  if (point == nullptr) return absl::OkStatus();
  for (const GroupPoint& group : point->groups) {
    const uint64_t gid = group.mark.gid();
    if (copies_.contains(gid)) continue;
    const backuppb::StandbyCopy* stored = FindCopy(state, gid);
    if (stored == nullptr) return absl::DataLossError("the progress file lacks a group");
    KDB_ASSIGN_OR_RETURN(auto copy,
                         GroupCopy::Open(parts_.volume, point->catalog, *stored, parts_.replay));
    KDB_RETURN_IF_ERROR(copy->Replay(*stored, group));
    if (KDB_MUTANT(standby_restart_loses_notes)) copy->notes().Take();
    copies_[gid] = std::move(copy);
  }
  return absl::OkStatus();
}

absl::Status Mirror::Restore(const Point& point, const GroupPoint& group,
                             backuppb::StandbyCopy& copy) {
  ReplayOptions options = parts_.replay;
  options.dir = parts_.volume.TempPath("download");
  KDB_ASSIGN_OR_RETURN(const auto state,
                       ReplayedGroup::Replay(parts_.repository, point, group, options));
  KDB_ASSIGN_OR_RETURN(*copy.mutable_checkpoint(),
                       parts_.volume.NewCheckpoint(copy.gid(), state->engine()));
  return absl::OkStatus();
}

absl::Status Mirror::FetchLog(const GroupPoint& group, backuppb::StandbyCopy& copy) {
  Requests<absl::StatusOr<std::string>> names(parts_.repository.width());
  for (const LogSpan& span : group.log) {
    names.Add(span.bytes, [this, gid = copy.gid(), &span] {
      return parts_.volume.FetchLog(parts_.repository, gid, span);
    });
  }
  while (!names.empty()) {
    KDB_ASSIGN_OR_RETURN(*copy.add_log(), names.Next());
  }
  return absl::OkStatus();
}

absl::Status Mirror::ReplayCopies(const backuppb::StandbyState& state, const Point& point) {
  Requests<absl::Status> replays(parts_.threads);
  for (const GroupPoint& group : point.groups) {
    const auto copy = copies_.find(group.mark.gid());
    if (copy == copies_.end()) continue;
    replays.Add(0, [&state, &group, copy] {
      const absl::Status replayed = copy->second->Replay(*FindCopy(state, copy->first), group);
      if (replayed.ok()) return absl::OkStatus();
      return WithContext(fmt::format("the copy of the primary's group {}", copy->first), replayed);
    });
  }
  while (!replays.empty()) KDB_RETURN_IF_ERROR(replays.Next());
  return absl::OkStatus();
}

absl::Status Mirror::ReplayAndRecord(const NextPoint& next) {
  const Point& point = next.point;
  const backuppb::StandbyState& before = parts_.volume.state();
  if (parts_.volume.in_doubt()) KDB_RETURN_IF_ERROR(parts_.volume.Save(before));
  KDB_RETURN_IF_ERROR(
      CheckScratchRoom(0, parts_.replay.fs, parts_.volume.dir(), parts_.replay.keep_free_percent));
  backuppb::StandbyState state = before;
  state.set_cluster_id(parts_.cluster.id());
  *state.mutable_catalog() = point.catalog;
  *state.mutable_mark() = point.mark;
  state.clear_copies();
  std::set<uint64_t> changed = next.restored;
  for (const GroupPoint& group : point.groups) {
    const uint64_t gid = group.mark.gid();
    backuppb::StandbyCopy& copy = *state.add_copies();
    copy.set_gid(gid);
    const exec::LogCalendar calendar = CalendarAt(point.mark, gid);
    if (next.restored.contains(gid)) {
      KDB_RETURN_IF_ERROR(Restore(point, group, copy));
      // The checkpoint has hard links to the downloaded files, and a download syncs nothing.
      KDB_RETURN_IF_ERROR(
          SyncFilesIn(parts_.replay.fs, parts_.volume.CheckpointPath(copy.checkpoint())));
    } else {
      copy = *FindCopy(before, gid);
      KDB_RETURN_IF_ERROR(FetchLog(group, copy));
    }
    const auto begun_with = exec::LogCalendar::RightFrom(copy.right_from_ms());
    const bool is_dated = !point.mark.untimed() && !group.mark.stale();
    if (is_dated && CalendarsDiffer(calendar, begun_with, point.mark.time_ms())) {
      changed.insert(gid);
    }
    if (changed.contains(gid)) copy.set_right_from_ms(calendar.right_from_ms());
  }
  std::erase_if(copies_, [&](const auto& copy) {
    return next.restored.contains(copy.first) || FindCopy(state, copy.first) == nullptr;
  });
  KDB_RETURN_IF_ERROR(ReplayCopies(state, point));
  DropOutdatedPortions(point, changed, state);
  if (state.owners().empty()) {
    const shard::SlotGroups owners = OwnersAfterRestore(point, parts_.cluster.gids());
    state.mutable_owners()->Assign(owners.begin(), owners.end());
  }
  // Sync opens the copies again with their new share of the memory, as after a restart.
  if (CopyMemoryDivisor(state.copies_size()) != CopyMemoryDivisor(before.copies_size())) {
    copies_.clear();
  }
  KDB_RETURN_IF_ERROR(parts_.volume.Save(std::move(state)));
  point_.reset();
  synced_ = false;
  return absl::OkStatus();
}

Portions Mirror::NewPortions() {
  return Portions({.volume = parts_.volume,
                   .point = point_.value(),
                   .copies = copies_,
                   .target = parts_.cluster.target(),
                   .clock = parts_.clock,
                   .progress = parts_.replay.progress});
}

// A restart then replays only from here, and needs no notes of what came before.
absl::Status Mirror::CheckpointCopies() {
  backuppb::StandbyState state = parts_.volume.state();
  for (backuppb::StandbyCopy& copy : *state.mutable_copies()) {
    if (copy.log().empty()) continue;
    copy.clear_log();
    KDB_ASSIGN_OR_RETURN(*copy.mutable_checkpoint(),
                         parts_.volume.NewCheckpoint(copy.gid(), copies_.at(copy.gid())->engine()));
  }
  KDB_RETURN_IF_ERROR(parts_.volume.Save(std::move(state)));
  return parts_.volume.DeleteUnused();
}

absl::Status Mirror::SendAndFill(Portions& portions) {
  KDB_RETURN_IF_ERROR(portions.SendChanges());
  if (HasUnsentChanges()) KDB_RETURN_IF_ERROR(CheckpointCopies());
  KDB_RETURN_IF_ERROR(portions.CheckClocks());
  return portions.Fill();
}

absl::Status Mirror::SyncCopies() {
  KDB_RETURN_IF_ERROR(OpenCopies());
  if (!point_) return absl::OkStatus();
  Portions portions = NewPortions();
  return SendAndFill(portions);
}

absl::Status Mirror::SettleAndServe() {
  KDB_RETURN_IF_ERROR(OpenCopies());
  Portions portions = NewPortions();
  const Point& point = point_.value();
  KDB_RETURN_IF_ERROR(parts_.cluster.KeepOwnedSlots(portions.plan()));
  KDB_RETURN_IF_ERROR(SendAndFill(portions));
  Decisions decisions(parts_.replay.fs, parts_.volume.TempPath("decisions"), point);
  for (const GroupPoint& home : point.groups) {
    KDB_RETURN_IF_ERROR(decisions.Collect(home, copies_.at(home.mark.gid())->engine()));
  }
  for (const GroupPoint& lender : point.groups) {
    if (KDB_MUTANT(promotion_skips_decisions)) break;
    GroupCopy& copy = *copies_.at(lender.mark.gid());
    // Every home was collected, so no slot stays undecided.
    KDB_RETURN_IF_ERROR(decisions.Settle(lender, copy.engine(), &copy.notes()).status());
  }
  KDB_RETURN_IF_ERROR(portions.SendChanges());
  KDB_RETURN_IF_ERROR(portions.Own());
  return parts_.cluster.Serve(point, portions.plan().owners);
}

}  // namespace kdb::backup
