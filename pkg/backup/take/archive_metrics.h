// What `kdb-backup archive` exports.
#pragma once

#include "pkg/obs/metrics.h"

namespace kdb::backup {

struct ArchiveMetrics {
  explicit ArchiveMetrics(obs::Registry& registry);

  obs::Gauge& window_start;
  obs::Gauge& window_end;
  obs::Gauge& newest_backup;
  obs::Counter& gaps;
  obs::Counter& errors;
  obs::Counter& missed_marks;
  obs::Counter& uploaded;
};

}  // namespace kdb::backup
