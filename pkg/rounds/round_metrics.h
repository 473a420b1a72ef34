// Counts rounds. All coordinators of one process share these metrics.
#pragma once

#include "pkg/obs/metrics.h"

namespace kdb::rounds {

struct RoundMetrics {
  explicit RoundMetrics(obs::Registry& registry);

  obs::Counter& committed;
  obs::Counter& restarted;
  obs::Counter& unknown;
  obs::Counter& ops;
  obs::Counter& misses;
  obs::Counter& waits;
  obs::Histogram& seconds;
};

}  // namespace kdb::rounds
