// The fast path of a comparison: many small keys in a few round trips.
#pragma once

#include <string>
#include <vector>

#include "pkg/migrate/compare/value_pair.h"

namespace kdb::migrate::compare {

// Leaves out the keys that are small and equal on both sides. The rest need a closer look.
absl::StatusOr<std::vector<std::string>> WithoutEqualKeys(const Sides& sides,
                                                          std::vector<std::string> keys);

}  // namespace kdb::migrate::compare
