// Looks at keys once, and tells how they differ.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/migrate/compare/value_pair.h"

namespace kdb::migrate::compare {

// By the name of a key or a library.
using Findings = std::map<std::string, Finding>;
// The number of keys for each of `notes`.
using NoteCounts = std::map<std::string_view, uint64_t>;

// Returns the first difference of each key that has one. Equal keys add to `counts`.
absl::StatusOr<Findings> CompareKeys(const Sides& sides, std::vector<std::string> keys,
                                     NoteCounts& counts);

// Removes the keys whose MEMORY USAGE is above `bytes`, and returns them. With 0 it removes none.
absl::StatusOr<std::vector<std::string>> TakeLargeKeys(Server& server,
                                                       std::vector<std::string>& keys,
                                                       int64_t bytes);
// Removes the large collections whose type, length and expiry are equal, and adds them to `counts`.
absl::Status DropLargeKeysOfEqualOutline(const Sides& sides, std::vector<std::string>& keys,
                                         NoteCounts& counts);

}  // namespace kdb::migrate::compare
