// A live import without PSYNC. It repairs the target in passes, and the last one runs while writes
// have stopped. It writes only to its own databases, and pauses no expiry.
#pragma once

#include "pkg/migrate/follow/start.h"

namespace kdb::migrate::follow {

// It stops the runtime.
Outcome ImportByScan(const Start& start);

}  // namespace kdb::migrate::follow
