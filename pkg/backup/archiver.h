// Keeps a store up to date with a cluster's log, so that any second can be restored.
//
// A chain is log without a hole. It starts at a mark, and any backup taken since can be its base.
// When the servers have cut log that the chain lacks, a new chain starts, and needs a new backup.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pkg/backup/archive_metrics.h"
#include "pkg/backup/log_fetcher.h"
#include "pkg/backup/marker.h"
#include "pkg/backup/repository.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/obs/log.h"

namespace kdb::backup {

// Each of the three steps is repeated by one thread, so that a slow store never delays a mark.
// After an error, the next call tries again.
class Archiver {
 public:
  // While the store is away, the marks of this long are kept in memory, one a second.
  static constexpr size_t kMaxWaitingMarks = 3600;

  // All outlive the archiver.
  struct Parts {
    Servers& servers;
    Repository& repository;
    const Clock& clock;
    ArchiveMetrics& metrics;
    obs::Logger logger;
  };
  Archiver(Parts parts, Random random);

  // Every second. Takes a mark, and has the members keep the log that is not uploaded yet.
  absl::Status TakeMark();
  // Every few seconds. Uploads the log up to the marks that wait, and then those marks.
  absl::Status Upload();
  // Now and then. Returns why a new backup is needed, or nothing.
  absl::StatusOr<std::string> WhyBackUp();

 private:
  struct Waiting {
    backuppb::Mark mark;
    std::optional<backuppb::Users> users;  // if they have changed
  };
  struct KnownBackup {
    backuppb::Mark mark;
    uint64_t bytes = 0;
  };

  absl::Status Resume();
  void StartChain(const backuppb::Mark& first);
  absl::Status UploadLogs(const std::vector<Waiting>& batch);
  absl::Status UploadLog(uint64_t gid, uint64_t last);
  absl::Status UploadMarks(const std::vector<Waiting>& batch);
  absl::StatusOr<bool> StoreHasLastMarks();
  bool HasLog(const backuppb::Mark& mark);
  bool FitToLog(backuppb::Mark& mark);
  uint64_t Uploaded(uint64_t gid);
  absl::Status RefreshBackups();
  void KeepOrderLocked(backuppb::Mark& mark) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void PublishLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Parts parts_;

  // TakeMark's.
  Marker marker_;
  LogFetcher keeper_;
  backuppb::Mark previous_;
  std::optional<std::string> users_;  // encoded
  std::optional<Clock::Duration> kept_at_;

  // Upload's.
  LogFetcher fetcher_;
  bool resumed_ = false;
  backuppb::Mark last_uploaded_;
  std::optional<MarkSpan> last_span_;  // the marks that were written last

  Mutex mu_;
  std::deque<Waiting> waiting_ ABSL_GUARDED_BY(mu_);
  backuppb::Mark newest_mark_ ABSL_GUARDED_BY(mu_);
  int64_t latest_ms_ ABSL_GUARDED_BY(mu_) =
      0;  // no mark of this archive or an earlier one is later
  std::map<uint64_t, uint64_t> uploaded_ ABSL_GUARDED_BY(mu_);  // by group: the chain's last entry
  std::optional<MarkSpan> run_ ABSL_GUARDED_BY(mu_);            // the newest marks without a gap
  std::optional<int64_t> chain_ms_ ABSL_GUARDED_BY(mu_);
  backuppb::Mark chain_start_ ABSL_GUARDED_BY(mu_);  // empty if an earlier process began the chain
  uint64_t log_bytes_ ABSL_GUARDED_BY(mu_) = 0;  // since the newest backup, or the process's start
  std::map<std::string, KnownBackup> backups_ ABSL_GUARDED_BY(mu_);  // by id
  uint64_t counted_bytes_ ABSL_GUARDED_BY(mu_) = 0;                  // in the metric
};

}  // namespace kdb::backup
