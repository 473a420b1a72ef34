// Lists one cluster's backups and marks in a store, and the times that can be restored from them.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/backup/repository.h"

namespace kdb::backup {

// A longer time without a mark ends a window.
inline constexpr std::chrono::milliseconds kLongestMarkGap{5'000};
// No object of marks covers a longer time.
inline constexpr int64_t kLongestSpanMs = 3600 * kLongestMarkGap.count();
// Two processes that date marks by the same cluster differ by less than this.
inline constexpr std::chrono::milliseconds kClocksDiffer{3'000};

// The times from one to the other, both included. A backup without an archive is a single moment.
struct Window {
  int64_t from_ms = 0;
  int64_t to_ms = 0;

  friend bool operator==(const Window&, const Window&) = default;
};

// A manifest without its files, whose list grows with the data.
struct BackupSummary {
  std::string id;
  backuppb::Mark mark;
  std::vector<uint64_t> retired;  // groups that had left the cluster
  uint64_t bytes = 0;
  uint64_t uploaded_bytes = 0;
};

struct Inventory {
  std::vector<BackupSummary> backups;  // by the time of their marks
  std::vector<absl::Status> damaged;   // manifests that cannot be decoded
  std::vector<MarkSpan> marks;
};

// NOT_FOUND: the backup was pruned.
absl::StatusOr<backuppb::Manifest> ReadManifest(Repository& repository, const std::string& id);
absl::StatusOr<Inventory> ReadInventory(Repository& repository);
// Returns an inventory without marks.
absl::StatusOr<Inventory> ReadBackups(Repository& repository);

struct RecentMarks {
  std::vector<MarkSpan> spans;
  int64_t since_ms = 0;  // objects that begin earlier may be left out
};
// Lists the marks from `time_ms` on. It goes further back until it has an object that is `wanted`,
// and all that end later.
absl::StatusOr<RecentMarks> ListRecentMarks(Repository& repository, int64_t time_ms,
                                            absl::FunctionRef<bool(const MarkSpan&)> wanted);

// Oldest first. Stale and untimed marks count only if `with_stale`.
std::vector<Window> WindowsOf(const Inventory& inventory, bool with_stale = false);
// Returns the time of the newest mark that can be restored, which may be an untimed one.
std::optional<int64_t> NewestTimeOf(const Inventory& inventory, bool with_stale = false);
// Returns the latest time that any mark or backup has, or 0.
int64_t LatestTimeOf(const Inventory& inventory);
// Returns a line for each window, the newest `most_lines` at most.
std::string DescribeWindows(const std::vector<Window>& windows, size_t most_lines = 20);

void ForEachPiece(const backuppb::Manifest& manifest,
                  absl::FunctionRef<void(const backuppb::Piece&)> visit);
// Adds up the pieces, also those that earlier backups have uploaded.
uint64_t BytesOf(const backuppb::Manifest& manifest);

using PieceSizes = std::map<std::string, uint64_t>;
// DATA_LOSS: the piece is missing, or has another size.
absl::Status CheckPiece(const backuppb::Piece& piece, const PieceSizes& sizes);
// Returns the error of the first piece that fails that check.
absl::Status CheckPieces(const backuppb::Manifest& manifest, const PieceSizes& sizes);

}  // namespace kdb::backup
