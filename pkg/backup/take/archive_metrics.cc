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
                               "Times that servers deleted unarchived log, or went back in time")),
      errors(registry.AddCounter("kdb_backup_archive_errors_total",
                                 "Steps of the archiver that failed at the store or the servers")),
      missed_marks(registry.AddCounter("kdb_backup_archive_missed_marks_total",
                                       "Recovery points dropped because a write pause failed")),
      uploaded(registry.AddCounter("kdb_backup_uploaded_bytes_total",
                                   "Bytes that the archiver has written to the store")) {}

}  // namespace kdb::backup
