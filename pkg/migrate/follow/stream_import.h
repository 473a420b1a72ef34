// A live import with PSYNC: it loads the snapshots, applies the streams of writes, and switches.
#pragma once

#include <optional>

#include "pkg/migrate/follow/start.h"

namespace kdb::migrate::follow {

// Returns nothing, and changes nothing, if the source refuses PSYNC or the target has an unfinished
// import by SCAN. Otherwise it stops the runtime.
std::optional<Outcome> ImportByStream(const Start& start);

}  // namespace kdb::migrate::follow
