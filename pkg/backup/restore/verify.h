// Checks that what a store has of a cluster can be restored.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pkg/backup/inventory.h"
#include "pkg/backup/restore/replay.h"

namespace kdb::backup {

// Checks that all pieces exist, and that the log has no hole and one history within a window. It
// downloads no checkpoint. Returns the problems. Errors are the store's.
absl::StatusOr<std::vector<std::string>> VerifyObjects(Repository& repository,
                                                       const Inventory& inventory);

struct Verified {
  uint64_t keys = 0;
  int hashes_compared = 0;
};
// Does all of a restore but the sending: replays each group, reads every record of its slots, and
// compares them with the slots' counts.
absl::StatusOr<Verified> VerifyPoint(Repository& repository, const Point& point,
                                     ReplayOptions options);

}  // namespace kdb::backup
