// The fast path of a comparison: many small keys in a few round trips.
#pragma once

#include <string>
#include <vector>

#include "pkg/migrate/compare/value_pair.h"

namespace kdb::migrate::compare {

struct Glanced {
  std::vector<std::string> unlike;  // their expiry or their small values seem to differ
  std::vector<std::string> unread;  // they are large, or streams
};

// Leaves out the keys that are small and equal on both sides.
absl::StatusOr<Glanced> GlanceAt(const Sides& sides, std::vector<std::string> keys);

}  // namespace kdb::migrate::compare
