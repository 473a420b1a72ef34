// The databases that an export or an import takes, and their numbers afterwards.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "absl/status/statusor.h"

namespace kdb::migrate {

inline constexpr uint64_t kDatabases = 16;

// By default it takes all databases, and each keeps its number.
class DatabaseChoice {
 public:
  // Reads the values of --db: "3", or "3=5" to turn 3 into 5. Sources must be below `sources`.
  // Two databases cannot have one target, because they may have keys of the same name.
  static absl::StatusOr<DatabaseChoice> Parse(std::span<const std::string> words, uint64_t sources);

  bool takes_all() const { return targets_.empty(); }
  // By source. It is empty if all are taken.
  const std::map<uint64_t, uint64_t>& targets() const { return targets_; }
  // Returns the same choice, with each database of a cluster named in the place of "all".
  DatabaseChoice Spelled() const;
  // Returns nullopt if the database is left out.
  std::optional<uint64_t> TargetOf(uint64_t source) const;
  bool IsTarget(uint64_t database) const;

 private:
  std::map<uint64_t, uint64_t> targets_;
};

}  // namespace kdb::migrate
