#include "pkg/backup/take/archive_metrics.h"

namespace kdb::backup {

ArchiveMetrics::ArchiveMetrics(obs::Registry& registry)
    : window_start(registry.AddGauge("kdb_backup_window_start_timestamp_seconds",
                                     "Start of the newest window that can be restored; 0: none")),
      window_end(registry.AddGauge("kdb_backup_window_end_timestamp_seconds",
                                   "Newest time that can be restored; 0: none")),
      newest_backup(registry.AddGauge("kdb_backup_newest_timestamp_seconds",
                                      "Time of the newest full backup; 0: none")),
      gaps(registry.AddCounter("kdb_backup_archive_gaps_total",
                               "Times that servers had cut unarchived log, or gone back in time")),
      errors(registry.AddCounter("kdb_backup_archive_errors_total",
                                 "Steps of the archive that failed at the store or the servers")),
      missed_marks(registry.AddCounter("kdb_backup_archive_missed_marks_total",
                                       "Marks that were dropped because a hold of writes failed")),
      uploaded(registry.AddCounter("kdb_backup_uploaded_bytes_total",
                                   "Bytes that the archive has written to the store")) {}

}  // namespace kdb::backup
