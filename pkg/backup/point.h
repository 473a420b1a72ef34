// Chooses the moment to restore, and lists the objects that lead to it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pkg/backup/inventory.h"
#include "pkg/backup/repository.h"
#include "pkg/shard/slot.h"

namespace kdb::backup {

// Without a backup or a time it means the newest moment.
struct Choice {
  std::string backup = {};
  std::optional<int64_t> at_ms = {};
  bool allow_stale = false;
};

// How one group's state at the mark comes about.
struct GroupPoint {
  backuppb::GroupMark mark;
  backuppb::GroupBackup backup;    // empty for a group that is newer: its whole log is replayed
  std::vector<LogSpan> log;        // leads from the backup's mark to `mark`
  std::vector<shard::Slot> slots;  // that it supplies; never empty
};

struct Point {
  std::string backup_id;
  backuppb::Mark mark;
  catalog::Catalog catalog;  // the backup's, with the users as of the mark
  std::vector<GroupPoint> groups;
};

// Not thread-safe.
class PointFinder {
 public:
  // Both outlive the finder.
  PointFinder(Repository& repository, const Inventory& inventory)
      : repository_(repository), inventory_(inventory) {}

  // A time gets the last mark that is not after it. NOT_FOUND: the choice is outside the windows,
  // which the message lists. DATA_LOSS: an object is missing or damaged.
  absl::StatusOr<Point> Find(const Choice& choice);
  // Appends the windows to an error's message.
  absl::Status WithWindows(const absl::Status& error, bool with_stale = false) const;

 private:
  absl::StatusOr<Point> At(int64_t time_ms, bool allow_stale);
  absl::StatusOr<backuppb::Mark> LastMark(int64_t time_ms, bool allow_stale);
  absl::StatusOr<Point> Plan(const BackupSummary& summary, const backuppb::Mark& mark);
  absl::StatusOr<std::vector<LogSpan>> Cover(uint64_t gid, uint64_t after, uint64_t last);
  absl::Status UpdateUsers(int64_t since_ms, Point& point);

  Repository& repository_;
  const Inventory& inventory_;
  std::optional<std::map<uint64_t, std::vector<LogSpan>>> logs_;  // listed when first needed
};

}  // namespace kdb::backup
