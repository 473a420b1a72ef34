// Finds the times that a restore accepts. Between two recovery points, a failover, a slot migration
// or a clock jump can make it impossible to tell which writes came before a time.
#pragma once

#include <vector>

#include "pkg/backup/inventory.h"
#include "pkg/backup/progress.h"

namespace kdb::backup {

// Returns the parts of `windows` in which PointFinder accepts every time, oldest first. A recovery
// point between two refused periods is left out, unless it is a backup or the end of a window.
// Reads all recovery points from the first window on, but no log. Errors are the store's.
// `unreadable` gets the error of each damaged or missing object.
absl::StatusOr<std::vector<Window>> RestorableTimes(
    Repository& repository, const Inventory& inventory, const std::vector<Window>& windows,
    bool with_stale = false, const Progress& progress = NoProgress,
    std::vector<absl::Status>* unreadable = nullptr);

}  // namespace kdb::backup
