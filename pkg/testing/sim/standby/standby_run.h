// Feeds a standby from the archive of a finished run, and promotes it.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "pkg/testing/sim/world.h"
#include "pkg/testing/store/memory_store.h"

namespace kdb::sim {

// The objects of `store` reach the standby's store late and out of order, until the primary's
// region is lost. The replayer is killed meanwhile, and during the promotion. Returns an error
// unless the promoted standby equals a restore of its point.
//
// A replayer only reads the store, so it can run after the cluster, on a clock of its own. It
// changes nothing in `world` but the trace and `standbys`.
absl::Status RunStandby(World& world, testing::MemoryStore& store, uint64_t seed);

}  // namespace kdb::sim
