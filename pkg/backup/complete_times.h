// Finds the times whose objects are all in the store. A replica of a bucket gets its objects in any
// order, so marks may be there before their log, and a manifest before its pieces.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pkg/backup/inventory.h"
#include "pkg/backup/stored_log.h"

namespace kdb::backup {

// It goes by listings and by a few objects of marks, so it does not notice damaged content. Errors
// are the store's. Not thread-safe.
class CompleteTimes {
 public:
  // `repository` outlives the result.
  static absl::StatusOr<CompleteTimes> Read(Repository& repository, Inventory inventory);

  // Lacks the backups whose pieces are not all there.
  const Inventory& inventory() const { return inventory_; }
  // One line for each of those backups, which names a missing piece.
  const std::vector<std::string>& incomplete() const { return incomplete_; }
  // Returns those parts of WindowsOf(inventory()) whose log and users are there.
  absl::StatusOr<std::vector<Window>> Windows(bool with_stale = false);

 private:
  struct Found {
    backuppb::Mark mark;
    MarkSpan span;
  };
  using MaybeFound = absl::StatusOr<std::optional<Found>>;

  explicit CompleteTimes(Repository& repository) : repository_(repository) {}

  std::vector<int64_t> StartsIn(const Window& window) const;
  absl::StatusOr<std::optional<int64_t>> CompleteUntil(const Window& part, bool with_stale);
  absl::StatusOr<bool> HasObjects(const Found& found, int64_t base_by_ms);
  absl::StatusOr<bool> HasLog(const backuppb::Mark& base, const Found& found);
  MaybeFound LastMark(const Window& within, bool with_stale);
  MaybeFound NextMark(int64_t time_ms, bool with_stale);
  absl::Status Load(const MarkSpan& span);

  Repository& repository_;
  Inventory inventory_;
  std::vector<std::string> incomplete_;
  std::vector<int64_t> users_;          // the times of their objects, ascending
  std::map<uint64_t, StoredLog> logs_;  // by timeline
  std::string loaded_name_;
  backuppb::Marks loaded_;
};

}  // namespace kdb::backup
