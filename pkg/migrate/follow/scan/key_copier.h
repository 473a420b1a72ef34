// Copies keys from a source by DUMP, and deletes those that the source lacks.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "pkg/migrate/compare/server.h"
#include "pkg/migrate/follow/scan/dump_file.h"
#include "pkg/migrate/follow/scan/target_database.h"

namespace kdb::migrate::follow {

absl::Status RequireDump(Peer source);

// Not thread-safe.
class KeyCopier {
 public:
  using Names = std::vector<std::string>;

  explicit KeyCopier(const Start& start) : start_(start) {}

  // `source` has the keys' database selected. Returns the keys without those that --skip has left
  // out. The error is UNAVAILABLE if the source is no longer the server that was opened.
  absl::StatusOr<Names> Copy(compare::Server& source, TargetDatabase& target, Names keys);

  // Whether a DUMP of the key has kept the source busy for long.
  bool IsHuge(const TargetDatabase& target, const std::string& key) const;
  // Returns the number of keys that were left out since the last call, by reason.
  std::map<std::string, Obstacle> TakeObstacles() { return std::exchange(obstacles_, {}); }

 private:
  struct Batch;

  // Reads as many of the first keys as the source should buffer at once. Returns their number.
  absl::StatusOr<size_t> Dump(compare::Server& source, std::span<const std::string> keys,
                              std::span<const int64_t> sizes, Batch& batch);
  // Adds the keys that it leaves out to `omitted`.
  absl::Status Load(Batch& batch, std::set<std::string>& omitted);
  absl::StatusOr<Survey> SurveyOf(const File& file, const TargetLimits& limits) const;
  absl::Status NoteObstacles(const File& file, const Survey& survey, Batch& batch,
                             std::set<std::string>& omitted);

  const Start& start_;
  std::map<std::string, Obstacle> obstacles_;
  std::set<std::pair<uint8_t, std::string>> huge_keys_;  // with their databases in the target
};

}  // namespace kdb::migrate::follow
