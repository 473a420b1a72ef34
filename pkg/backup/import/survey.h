// The first pass of an import: it checks a whole RDB file, and finds what the cluster cannot take.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/rdb/file_reader.h"

namespace kdb::backup {

inline constexpr uint64_t kDatabases = 16;

// The defaults are those of a proxy.
struct TargetLimits {
  size_t key_bytes = 1 << 20;
  size_t argument_bytes = 16 << 20;
};

// Keys or libraries that cannot be imported for one reason.
struct Obstacle {
  uint64_t count = 0;
  std::vector<std::string> examples;  // the first few keys, quoted
};

struct Survey {
  std::string origin;
  bool has_checksum = false;
  // These count what can be imported.
  std::map<uint64_t, uint64_t> keys_by_database;
  uint64_t expired_keys = 0;
  uint64_t libraries = 0;

  std::map<std::string, Obstacle> obstacles;  // by reason
  std::set<std::string> modules_with_data;    // outside of keys; an import ignores that data
  // The offsets of the keys whose values are too large. Each takes megabytes when it is unpacked.
  std::set<uint64_t> oversized_values;

  uint64_t keys() const;
  // Whether the import leaves out this key or library.
  bool Omits(const rdb::Record& record, const TargetLimits& limits) const;
};

// Reads `in` to its end. An error says why the file is unusable, and what to do.
absl::StatusOr<Survey> SurveyFile(rdb::Input& in, const TargetLimits& limits, int64_t now_ms);

// Returns lines for the user about what the file holds and what cannot be imported.
std::string Describe(const Survey& survey);

// Returns the start of a key in quotes, with unprintable bytes escaped.
std::string QuoteKey(std::string_view key);

}  // namespace kdb::backup
