// Makes the target's function libraries equal to the source's.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "pkg/migrate/follow/start.h"

namespace kdb::migrate::follow {

// Returns the number of libraries that it has loaded or deleted. It adds the names of the source's
// libraries to `seen`, and fails if the target has any other library.
absl::StatusOr<uint64_t> CopyLibraries(const Start& start,
                                       const std::vector<SourceState>& primaries,
                                       std::set<std::string>& seen);
absl::Status RequireNoLibraries(const Start& start);

}  // namespace kdb::migrate::follow
