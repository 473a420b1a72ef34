#include "pkg/backup/complete_times.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

bool CountsForWindows(const MarkSpan& span, bool with_stale) {
  return with_stale || (!span.stale && !span.untimed);
}

}  // namespace

absl::StatusOr<CompleteTimes> CompleteTimes::Read(Repository& repository, Inventory inventory) {
  CompleteTimes times(repository);
  KDB_ASSIGN_OR_RETURN(const PieceSizes sizes, repository.ListPieces());
  KDB_ASSIGN_OR_RETURN(times.users_, repository.ListUsers());
  for (BackupSummary& backup : std::exchange(inventory.backups, {})) {
    const absl::StatusOr<backuppb::Manifest> manifest = ReadManifest(repository, backup.id);
    if (absl::IsNotFound(manifest.status())) continue;  // it was pruned just now
    KDB_RETURN_IF_ERROR(manifest.status());
    if (const absl::Status whole = CheckPieces(*manifest, sizes); whole.ok()) {
      inventory.backups.push_back(std::move(backup));
    } else {
      times.incomplete_.push_back(
          fmt::format("backup {} is incomplete: {}", backup.id, std::string(whole.message())));
    }
  }
  times.inventory_ = std::move(inventory);
  return times;
}

absl::StatusOr<std::vector<Window>> CompleteTimes::Windows(bool with_stale) {
  std::vector<Window> windows;
  for (const Window& window : WindowsOf(inventory_, with_stale)) {
    const std::vector<int64_t> starts = StartsIn(window);
    for (size_t i = 0; i < starts.size(); ++i) {
      const Window part{starts[i], i + 1 < starts.size() ? starts[i + 1] - 1 : window.to_ms};
      KDB_ASSIGN_OR_RETURN(const std::optional<int64_t> until, CompleteUntil(part, with_stale));
      if (!until) continue;
      if (windows.empty() || windows.back().to_ms + 1 < part.from_ms) windows.push_back(part);
      windows.back().to_ms = *until;
    }
  }
  return windows;
}

// A missing object spoils all later times, until the next backup or object of users replaces it.
std::vector<int64_t> CompleteTimes::StartsIn(const Window& window) const {
  std::vector<int64_t> starts = users_;
  for (const BackupSummary& backup : inventory_.backups) starts.push_back(backup.mark.time_ms());
  std::erase_if(starts, [&](int64_t ms) { return ms <= window.from_ms || ms > window.to_ms; });
  starts.push_back(window.from_ms);
  std::ranges::sort(starts);
  starts.erase(std::unique(starts.begin(), starts.end()), starts.end());
  return starts;
}

// Returns the end of the part's complete beginning. It reads the last mark first, which is enough
// in a store that lacks nothing.
absl::StatusOr<std::optional<int64_t>> CompleteTimes::CompleteUntil(const Window& part,
                                                                    bool with_stale) {
  auto starts_it = [&](const BackupSummary& backup) {
    return backup.mark.time_ms() == part.from_ms;
  };
  std::optional<int64_t> until;
  if (std::ranges::any_of(inventory_.backups, starts_it)) until = part.from_ms;
  Window open = part;
  for (int64_t probe_ms = open.to_ms; open.from_ms <= open.to_ms;
       probe_ms = open.from_ms + (open.to_ms - open.from_ms) / 2) {
    KDB_ASSIGN_OR_RETURN(const auto last, LastMark({open.from_ms, probe_ms}, with_stale));
    if (last) {
      KDB_ASSIGN_OR_RETURN(const bool complete, HasObjects(*last, part.from_ms));
      if (!complete) {
        open.to_ms = last->mark.time_ms() - 1;
        continue;
      }
      until = last->mark.time_ms();
    }
    open.from_ms = probe_ms + 1;
  }
  if (open.to_ms < part.to_ms || until == part.to_ms) return until;
  // The times after the last mark are cut from the log up to the next one.
  KDB_ASSIGN_OR_RETURN(auto next, NextMark(part.to_ms + 1, with_stale));
  if (!next) return until;
  if (next->mark.users_ms() > part.to_ms) next->mark.clear_users_ms();
  KDB_ASSIGN_OR_RETURN(const bool complete, HasObjects(*next, part.from_ms));
  return complete ? std::optional(part.to_ms) : until;
}

// A mark that no backup precedes lacks no object. PointFinder tells what is wrong with it.
absl::StatusOr<bool> CompleteTimes::HasObjects(const Found& found, int64_t base_by_ms) {
  const int64_t users_ms = found.mark.users_ms();
  bool has_base = false;
  for (size_t i = inventory_.backups.size(); i-- > 0;) {
    const backuppb::Mark& base = inventory_.backups[i].mark;
    if (base.time_ms() < found.span.chain_ms) break;
    if (base.time_ms() > base_by_ms) continue;
    const Found raised{WithStaleGroupsOf(base, found.mark), found.span};
    if (!Precedes(base, raised.mark)) continue;
    has_base = true;
    if (users_ms > base.time_ms() && !std::ranges::binary_search(users_, users_ms)) continue;
    KDB_ASSIGN_OR_RETURN(const bool has_log, HasLog(base, raised));
    if (has_log) return true;
  }
  return !has_base;
}

absl::StatusOr<bool> CompleteTimes::HasLog(const backuppb::Mark& base, const Found& found) {
  const uint64_t timeline = found.span.timeline;
  StoredLog& log = logs_.try_emplace(timeline, repository_, timeline).first->second;
  const shard::SlotGroups suppliers = SuppliersOf(found.mark).value_or(shard::SlotGroups());
  for (const backuppb::GroupMark& group : found.mark.groups()) {
    if (!IsReplayed(group, found.mark, suppliers)) continue;
    const absl::Status cover =
        log.Cover(group.gid(), IndexOf(base, group.gid()), group.index()).status();
    if (absl::IsDataLoss(cover)) return false;
    KDB_RETURN_IF_ERROR(cover);
  }
  return true;
}

CompleteTimes::MaybeFound CompleteTimes::LastMark(const Window& within, bool with_stale) {
  std::optional<Found> last;
  for (size_t i = inventory_.marks.size(); i-- > 0;) {
    const MarkSpan& span = inventory_.marks[i];
    if (!CountsForWindows(span, with_stale) || span.first_ms > within.to_ms) continue;
    if (span.last_ms < (last ? last->mark.time_ms() + 1 : within.from_ms)) continue;
    KDB_RETURN_IF_ERROR(Load(span));
    for (const backuppb::Mark& mark : loaded_.marks()) {
      const int64_t after_ms = last ? last->mark.time_ms() : within.from_ms - 1;
      if (after_ms < mark.time_ms() && mark.time_ms() <= within.to_ms) last = Found{mark, span};
    }
  }
  return last;
}

CompleteTimes::MaybeFound CompleteTimes::NextMark(int64_t time_ms, bool with_stale) {
  for (const MarkSpan& span : inventory_.marks) {
    if (!CountsForWindows(span, with_stale) || span.last_ms < time_ms) continue;
    KDB_RETURN_IF_ERROR(Load(span));
    for (const backuppb::Mark& mark : loaded_.marks()) {
      if (mark.time_ms() >= time_ms) return std::optional(Found{mark, span});
    }
  }
  return std::optional<Found>();
}

// An object that is damaged or pruned counts as empty.
absl::Status CompleteTimes::Load(const MarkSpan& span) {
  std::string name = Repository::NameOf(span);
  if (name == loaded_name_) return absl::OkStatus();
  loaded_name_.clear();
  absl::Status read = repository_.Read(name, &loaded_);
  if (!read.ok() && !absl::IsDataLoss(read) && !absl::IsNotFound(read)) return read;
  if (!read.ok()) loaded_.Clear();
  loaded_name_ = std::move(name);
  return absl::OkStatus();
}

}  // namespace kdb::backup
