// What both kinds of live import begin with.
#pragma once

#include <vector>

#include "pkg/migrate/follow/cutover/dialog.h"
#include "pkg/migrate/import/survey.h"

namespace kdb::migrate::follow {

struct Start {
  const Options& options;
  Runtime& runtime;
  Meter& meter;
  Dialog& dialog;
  TargetLimits limits;
  std::vector<SourceState> primaries;
};

}  // namespace kdb::migrate::follow
