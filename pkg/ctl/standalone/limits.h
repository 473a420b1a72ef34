// Gives the databases of a starting standalone their limits.
#pragma once

#include "absl/status/status.h"
#include "pkg/ctl/standalone/arguments.h"
#include "pkg/ctl/standalone/directory.h"
#include "pkg/ctl/standalone/formation.h"
#include "pkg/obs/log.h"

namespace kdb::ctl {

// Applies --database-limit, and then --maxmemory. An error must end the start.
absl::Status ApplyLimits(Formation& formation, const StandaloneOptions& options, StandaloneDir& dir,
                         const obs::Logger& logger);
// People may expect that a limit ends with its option.
void LogStoredLimits(Formation& formation, const StandaloneOptions& options,
                     const StandaloneDir& dir, const obs::Logger& logger);
// FAILED_PRECONDITION: --maxmemory would evict a part of the imported dump.
absl::Status CheckImportFits(Formation& formation, const StandaloneOptions& options);

}  // namespace kdb::ctl
