#include "pkg/backup/restore/verify.h"

#include <fmt/format.h>

#include <optional>
#include <set>
#include <utility>

#include "pkg/backup/complete_times.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"
#include "pkg/kv/moves/pass_reader.h"

namespace kdb::backup {
namespace {

// Returns the times whose replay is the longest: before each backup, and at each window's end.
std::set<int64_t> FurthestTimes(const Inventory& inventory) {
  std::set<int64_t> times;
  if (const std::optional<int64_t> newest = NewestTimeOf(inventory)) times.insert(*newest);
  for (const Window& window : WindowsOf(inventory)) {
    times.insert(window.to_ms);
    for (const BackupSummary& backup : inventory.backups) {
      const int64_t time_ms = backup.mark.time_ms();
      if (window.from_ms < time_ms && time_ms <= window.to_ms) times.insert(time_ms - 1);
    }
  }
  return times;
}

absl::StatusOr<uint64_t> CountKeys(const storage::Engine& engine, const GroupPoint& group,
                                   const Progress& progress) {
  constexpr size_t kStepBytes = 1 << 20;
  kv::DirtySlots slots;
  for (const shard::Slot slot : group.slots) slots[slot].all = true;
  kv::PassReader reader(engine, std::move(slots));
  const std::string activity = fmt::format("reading group {}", group.mark.gid());
  while (!reader.done()) {
    if (const absl::Status read = reader.Next(kStepBytes).status(); !read.ok()) {
      return absl::DataLossError(fmt::format("{}: {}", activity, std::string(read.message())));
    }
    progress(activity, reader.keys(), group.mark.keys());
  }
  return reader.keys();
}

}  // namespace

absl::StatusOr<std::vector<std::string>> VerifyObjects(Repository& repository,
                                                       const Inventory& inventory) {
  std::vector<std::string> problems;
  for (const absl::Status& damage : inventory.damaged) problems.emplace_back(damage.message());
  KDB_ASSIGN_OR_RETURN(const PieceSizes sizes, repository.ListPieces());
  for (const BackupSummary& backup : inventory.backups) {
    const absl::StatusOr<backuppb::Manifest> manifest = ReadManifest(repository, backup.id);
    if (absl::IsNotFound(manifest.status())) continue;
    KDB_RETURN_IF_ERROR(manifest.status());
    ForEachPiece(*manifest, [&](const backuppb::Piece& piece) {
      const absl::Status there = CheckPiece(piece, sizes);
      if (!there.ok())
        problems.push_back(fmt::format("backup {}: {}", backup.id, std::string(there.message())));
    });
  }
  PointFinder finder(repository, inventory);
  for (const int64_t time_ms : FurthestTimes(inventory)) {
    const absl::Status found = finder.LastUpTo(time_ms).status();
    if (found.ok()) continue;
    if (!absl::IsDataLoss(found) && !absl::IsNotFound(found)) return found;
    problems.push_back(
        fmt::format("time {}: {}", FormatTime(time_ms), std::string(found.message())));
  }
  if (!problems.empty()) return problems;
  KDB_ASSIGN_OR_RETURN(CompleteTimes complete, CompleteTimes::Read(repository, inventory));
  KDB_ASSIGN_OR_RETURN(const std::vector<Window> windows, complete.Windows());
  if (windows != WindowsOf(complete.inventory()))
    problems.emplace_back(
        "some times lack their log or their users; kdb-backup list shows the restorable times");
  return problems;
}

absl::StatusOr<Verified> VerifyPoint(Repository& repository, const Point& point,
                                     ReplayOptions options) {
  options.compare_hashes = true;
  KDB_RETURN_IF_ERROR(CheckReplayable(point, options));
  Verified verified;
  auto count = [&](const GroupPoint& group, const ReplayedGroup& state,
                   std::span<const shard::Slot>) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const uint64_t keys, CountKeys(state.engine(), group, options.progress));
    verified.keys += keys;
    verified.hashes_compared += state.hashes_compared();
    return absl::OkStatus();
  };
  KDB_RETURN_IF_ERROR(ReplayPoint(repository, point, options, count));
  return verified;
}

}  // namespace kdb::backup
