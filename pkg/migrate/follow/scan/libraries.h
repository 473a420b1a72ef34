// Makes the target's function libraries equal to the source's.
#pragma once

#include <cstdint>
#include <vector>

#include "pkg/migrate/follow/start.h"

namespace kdb::migrate::follow {

// Returns the number of libraries that it has loaded or deleted.
absl::StatusOr<uint64_t> CopyLibraries(const Start& start,
                                       const std::vector<SourceState>& primaries);
absl::Status RequireNoLibraries(const Start& start);

}  // namespace kdb::migrate::follow
