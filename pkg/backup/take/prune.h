// Deletes what no kept backup needs. It takes no lock: FORMAT.md says why it is safe beside create,
// beside another prune, and when it is killed.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/backup/repository.h"

namespace kdb::backup {

// A piece goes only when no manifest has named it for this long. No backup may take as long.
inline constexpr std::chrono::hours kPruneGrace{24};
inline constexpr std::chrono::hours kLongestBackup{20};

struct PruneOptions {
  std::chrono::seconds keep{};
  std::chrono::seconds grace = kPruneGrace;
  bool dry_run = false;
};

struct Pruned {
  std::vector<std::string> backups;  // their ids
  size_t kept_backups = 0;
  uint64_t objects = 0;  // all but manifests
  // Further objects that the store refused to delete, as it does for a retention period.
  uint64_t refused = 0;
  absl::Status first_refusal;
};

// Keeps what restores any time since `now_ms` - keep, and always the newest backup. It deletes
// nothing while a manifest is damaged. If the store is full or refuses to delete a backup, it does
// the rest of its work, and then fails.
absl::StatusOr<Pruned> Prune(Repository& repository, int64_t now_ms, const PruneOptions& options);

}  // namespace kdb::backup
