// Gives a live import its threads, files, terminal, signals and metrics.
#pragma once

#include <memory>

#include "cmd/kdb-backup/follow.h"
#include "pkg/migrate/follow/runtime.h"
#include "pkg/obs/metrics.h"

namespace kdb {

// Leaves the signals to the runtime. Call it before the process has a second thread.
void BlockFollowSignals();
// `flags` and `metrics` outlive the runtime.
std::unique_ptr<migrate::follow::Runtime> NewFollowRuntime(const FollowFlags& flags,
                                                           obs::Registry& metrics);

}  // namespace kdb
