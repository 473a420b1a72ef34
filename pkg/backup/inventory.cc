#include "pkg/backup/inventory.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/requests.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// The manifest of about a terabyte.
constexpr uint64_t kLargeManifestBytes = 8 << 20;

int64_t TimeOfBackup(const BackupSummary& backup) { return backup.mark.time_ms(); }

// Joins the objects of one chain that follow each other closely.
std::vector<MarkSpan> RunsOf(const std::vector<MarkSpan>& spans, bool with_stale,
                             bool with_untimed) {
  std::vector<MarkSpan> runs;
  std::map<int64_t, size_t> newest;  // by chain: two archives may write at once
  for (const MarkSpan& span : spans) {
    if ((span.stale && !with_stale) || (span.untimed && !with_untimed)) continue;
    const auto run = newest.find(span.chain_ms);
    if (run != newest.end() &&
        span.first_ms - runs[run->second].last_ms <= kLongestMarkGap.count()) {
      runs[run->second].last_ms = std::max(runs[run->second].last_ms, span.last_ms);
    } else {
      newest[span.chain_ms] = runs.size();
      runs.push_back(span);
    }
  }
  return runs;
}

std::vector<Window> JoinWindows(const Inventory& inventory, bool with_stale, bool with_untimed) {
  std::vector<Window> all;
  for (const BackupSummary& backup : inventory.backups) {
    if (backup.mark.untimed() && !with_untimed) continue;
    all.push_back({TimeOfBackup(backup), TimeOfBackup(backup)});
  }
  for (const MarkSpan& run : RunsOf(inventory.marks, with_stale, with_untimed)) {
    const auto base = std::ranges::lower_bound(inventory.backups, run.chain_ms, {}, TimeOfBackup);
    if (base == inventory.backups.end() || TimeOfBackup(*base) > run.last_ms) continue;
    const bool close = run.first_ms - TimeOfBackup(*base) <= kLongestMarkGap.count() &&
                       (with_untimed || !base->mark.untimed());
    all.push_back(
        {close ? TimeOfBackup(*base) : std::max(run.first_ms, TimeOfBackup(*base)), run.last_ms});
  }
  std::ranges::sort(all, {}, &Window::from_ms);
  std::vector<Window> windows;
  for (const Window& window : all) {
    if (windows.empty() || window.from_ms > windows.back().to_ms) windows.push_back(window);
    windows.back().to_ms = std::max(windows.back().to_ms, window.to_ms);
  }
  return windows;
}

absl::StatusOr<BackupSummary> ReadSummary(Repository& repository, const std::string& id) {
  KDB_ASSIGN_OR_RETURN(const backuppb::Manifest manifest, ReadManifest(repository, id));
  const auto& retired = manifest.catalog().retired();
  return BackupSummary{.id = id,
                       .mark = manifest.mark(),
                       .retired = {retired.begin(), retired.end()},
                       .bytes = BytesOf(manifest),
                       .uploaded_bytes = manifest.uploaded_bytes()};
}

}  // namespace

absl::StatusOr<backuppb::Manifest> ReadManifest(Repository& repository, const std::string& id) {
  backuppb::Manifest manifest;
  KDB_RETURN_IF_ERROR(repository.Read(Repository::BackupName(id), &manifest));
  manifest.set_id(id);
  return manifest;
}

absl::StatusOr<Inventory> ReadBackups(Repository& repository) {
  Inventory inventory;
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> ids, repository.ListBackups());
  Requests<absl::StatusOr<BackupSummary>> summaries(repository.width());
  for (const std::string& id : ids) {
    summaries.Add(kLargeManifestBytes, [&repository, id] { return ReadSummary(repository, id); });
  }
  while (!summaries.empty()) {
    absl::StatusOr<BackupSummary> summary = summaries.Next();
    const absl::Status read = summary.status();
    if (read.ok()) {
      inventory.backups.push_back(*std::move(summary));
    } else if (absl::IsDataLoss(read) || absl::IsUnimplemented(read)) {
      inventory.damaged.push_back(read);
    } else if (!absl::IsNotFound(read)) {  // else it was pruned just now
      return read;
    }
  }
  std::ranges::stable_sort(inventory.backups, {}, TimeOfBackup);
  return inventory;
}

absl::StatusOr<Inventory> ReadInventory(Repository& repository) {
  KDB_ASSIGN_OR_RETURN(Inventory inventory, ReadBackups(repository));
  KDB_ASSIGN_OR_RETURN(inventory.marks, repository.ListMarks());
  return inventory;
}

absl::StatusOr<RecentMarks> ListRecentMarks(Repository& repository, int64_t time_ms,
                                            absl::FunctionRef<bool(const MarkSpan&)> wanted) {
  constexpr int64_t kMsPerHour = 3'600'000;
  RecentMarks recent;
  for (const int64_t hours : {1, 8, 64, 512}) {
    const int64_t whole_ms = time_ms - hours * kMsPerHour;  // all that end after it are listed
    recent.since_ms = whole_ms - kLongestSpanMs;
    if (recent.since_ms <= 0) break;
    KDB_ASSIGN_OR_RETURN(recent.spans, repository.ListMarks(recent.since_ms));
    auto suffices = [&](const MarkSpan& span) { return span.last_ms > whole_ms && wanted(span); };
    if (std::ranges::any_of(recent.spans, suffices)) return recent;
  }
  recent.since_ms = 0;
  KDB_ASSIGN_OR_RETURN(recent.spans, repository.ListMarks());
  return recent;
}

std::vector<Window> WindowsOf(const Inventory& inventory, bool with_stale) {
  return JoinWindows(inventory, with_stale, /*with_untimed=*/with_stale);
}

std::optional<int64_t> NewestTimeOf(const Inventory& inventory, bool with_stale) {
  const std::vector<Window> windows = JoinWindows(inventory, with_stale, /*with_untimed=*/true);
  return windows.empty() ? std::nullopt : std::optional(windows.back().to_ms);
}

int64_t LatestTimeOf(const Inventory& inventory) {
  int64_t latest_ms = inventory.backups.empty() ? 0 : TimeOfBackup(inventory.backups.back());
  for (const MarkSpan& span : inventory.marks) latest_ms = std::max(latest_ms, span.last_ms);
  return latest_ms;
}

std::string DescribeWindows(const std::vector<Window>& windows, size_t most_lines) {
  const size_t skipped = windows.size() - std::min(windows.size(), most_lines);
  std::string text =
      skipped > 0 ? fmt::format("  ({} earlier ranges; kdb-backup list shows all)\n", skipped) : "";
  for (size_t i = skipped; i < windows.size(); ++i) {
    text += "  " + FormatTime(windows[i].from_ms);
    if (windows[i].to_ms != windows[i].from_ms) text += " to " + FormatTime(windows[i].to_ms);
    text += '\n';
  }
  return windows.empty() ? "  none\n" : text;
}

void ForEachPiece(const backuppb::Manifest& manifest,
                  absl::FunctionRef<void(const backuppb::Piece&)> visit) {
  for (const backuppb::GroupBackup& group : manifest.groups()) {
    for (const backuppb::Piece& piece : group.log()) visit(piece);
    for (const backuppb::CheckpointFile& file : group.files()) {
      for (const backuppb::Piece& piece : file.pieces()) visit(piece);
    }
  }
}

uint64_t BytesOf(const backuppb::Manifest& manifest) {
  uint64_t bytes = 0;
  ForEachPiece(manifest, [&](const backuppb::Piece& piece) { bytes += piece.bytes(); });
  return bytes;
}

absl::Status CheckPiece(const backuppb::Piece& piece, const PieceSizes& sizes) {
  const std::string name = Repository::NameOf(piece);
  const auto size = sizes.find(name);
  if (size == sizes.end()) return absl::DataLossError(name + " is missing");
  if (size->second == piece.bytes()) return absl::OkStatus();
  return absl::DataLossError(
      fmt::format("{} has {} bytes, not {}", name, size->second, piece.bytes()));
}

absl::Status CheckPieces(const backuppb::Manifest& manifest, const PieceSizes& sizes) {
  absl::Status status;
  ForEachPiece(manifest,
               [&](const backuppb::Piece& piece) { status.Update(CheckPiece(piece, sizes)); });
  return status;
}

}  // namespace kdb::backup
