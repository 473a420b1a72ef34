// Keeps a store up to date with a cluster's log, so that any second can be restored.
//
// A chain is log without a hole. It starts at a mark, and any backup taken since can be its base.
// When the servers have cut log that the chain lacks, or have gone back in time, a new chain
// starts. It has a new timeline, and needs a new backup.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "pkg/backup/repository.h"
#include "pkg/backup/take/archive_metrics.h"
#include "pkg/backup/take/hold_limit.h"
#include "pkg/backup/take/log_copier.h"
#include "pkg/backup/take/log_fetcher.h"
#include "pkg/backup/take/marker.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/obs/log.h"

namespace kdb::backup {

// Each of the four steps is repeated by one thread, so that a slow store never delays a mark.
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

  // Every second. While commands run across groups, it holds all writes for a moment. If that
  // fails, the second has no mark. That is an error only when it causes a gap.
  absl::Status TakeMark();
  // Whether the last TakeMark was such a failure. Only for the thread of TakeMark.
  bool missed_mark() const { return missed_marks_ > 0; }
  // Whether the last TakeMark found that a log had grown. Only for the thread of TakeMark.
  bool saw_writes() const { return saw_writes_; }
  // Whether the last TakeMark marked the end of every log. Only for the thread of TakeMark.
  bool saw_all_groups() const { return saw_all_groups_; }
  // Every few seconds. Has the members keep the log that is not uploaded yet.
  void KeepLog();
  // Every few seconds. Uploads the log up to the marks that wait, and then those marks.
  absl::Status Upload();
  // Whether Upload has anything to upload. Thread-safe.
  bool HasWaitingMarks();
  // Returns true once for each demotion, when its first final mark waits. Thread-safe.
  bool TakeUploadRequest() { return upload_requested_.exchange(false); }
  // Returns the time of a final mark of this demotion that the store can restore, or 0. That needs
  // a backup, which WhyBackUp must have seen. Thread-safe.
  int64_t FinalPointMs(uint64_t demotion);
  // Whether WhyBackUp has seen a backup from which the log restores the coming marks. Thread-safe.
  bool HasBaseBackup();
  // Now and then. Returns why a new backup is needed, or nothing. It returns nothing while a group
  // is silent or being rescued, because no backup can be taken then. A backup that is older than
  // `max_age` needs a successor, because prune always keeps the newest backup and its log.
  absl::StatusOr<std::string> WhyBackUp(std::optional<std::chrono::seconds> max_age = {});
  // This machine's time, less what it was ahead of the cluster's at the last mark. Thread-safe.
  int64_t ClusterNowMs() const { return parts_.clock.WallMillis() - ahead_ms_; }

 private:
  struct Waiting {
    backuppb::Mark mark;
    std::optional<backuppb::Users> users;  // if they have changed
  };
  struct KnownBackup {
    backuppb::Mark mark;
    uint64_t bytes = 0;
  };
  using Batch = std::vector<Waiting>;

  absl::StatusOr<bool> Complete(const catalog::Catalog& catalog, backuppb::Mark& mark);
  absl::StatusOr<bool> MakeWhole(const catalog::Catalog& catalog, backuppb::Mark& mark);
  void TellOfSilence(const backuppb::Mark& mark);
  void TellOfClocks(const backuppb::Mark& mark);
  absl::Status Resume();
  absl::Status FindStartOfRun();
  absl::Status StartChain(const backuppb::Mark& first, bool went_back);
  absl::Status BreakChain(const Waiting& newest, bool went_back, const std::string& why);
  absl::Status UploadUsers(const Batch& batch);
  absl::StatusOr<std::optional<uint64_t>> UploadLogs(const Batch& batch);
  absl::Status UploadMarks(const Batch& batch);
  absl::StatusOr<bool> StoreHasLastMarks();
  bool HasLog(const backuppb::Mark& mark) const;
  // Without `also_silent`, only abandoned groups are put back.
  Batch FitToLog(Batch batch, bool also_silent) const;
  void Forget(int64_t through_ms);
  absl::Status RefreshBackups();
  absl::StatusOr<bool> IsOfOtherHistory(const std::string& id, const backuppb::Mark& backup,
                                        const backuppb::Mark& newest, uint64_t timeline);
  bool IsInChainLocked(const backuppb::Mark& backup) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void KeepOrderLocked(backuppb::Mark& mark) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void PublishLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Parts parts_;

  // TakeMark's.
  Marker marker_;
  backuppb::Mark previous_;
  backuppb::Mark whole_;  // the last mark whose loan steps are those of one moment
  HoldLimit hold_;
  int missed_marks_ = 0;              // in a row
  std::optional<std::string> users_;  // encoded
  bool saw_writes_ = false;
  bool saw_all_groups_ = false;
  bool own_clock_wrong_ = false;
  bool untimed_ = false;
  bool told_of_silence_ = false;
  Clock::Duration tell_of_silence_at_{0};
  std::atomic<int64_t> ahead_ms_ = 0;
  uint64_t requested_for_ = 0;  // the index of a demotion
  std::atomic<bool> upload_requested_ = false;

  // KeepLog's.
  LogFetcher keeper_;

  // Upload's.
  LogCopier log_;
  bool resumed_ = false;
  bool found_marks_ = false;                    // of an earlier archive
  bool went_back_ = false;                      // before the chain began
  std::optional<backuppb::Users> early_users_;  // of marks that Resume has dropped
  std::set<int64_t> user_times_;                // of uploaded users that waiting marks may need
  std::set<uint64_t> lost_logs_;                // abandoned groups whose last entries nobody has
  backuppb::Mark last_uploaded_;
  std::optional<MarkSpan> last_span_;  // the marks that were written last

  // WhyBackUp's.
  std::string continued_backup_;  // the log is known to continue it

  Mutex mu_;
  std::deque<Waiting> waiting_ ABSL_GUARDED_BY(mu_);
  backuppb::Mark resumed_at_ ABSL_GUARDED_BY(mu_);  // the last mark of an earlier archive
  backuppb::Mark newest_mark_ ABSL_GUARDED_BY(mu_);
  backuppb::Mark stored_final_ ABSL_GUARDED_BY(mu_);  // the newest one of this chain
  int64_t latest_ms_ ABSL_GUARDED_BY(mu_) =
      0;  // no mark of this archive or an earlier one is later
  std::optional<MarkSpan> run_ ABSL_GUARDED_BY(mu_);  // the newest marks without a gap
  bool run_is_cut_ ABSL_GUARDED_BY(mu_) = false;      // Resume has not listed its older marks
  std::optional<int64_t> chain_ms_ ABSL_GUARDED_BY(mu_);
  uint64_t timeline_ ABSL_GUARDED_BY(mu_) = 0;
  backuppb::Mark chain_start_ ABSL_GUARDED_BY(mu_);  // empty if an earlier process began the chain
  uint64_t log_bytes_at_backup_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<std::string, KnownBackup> backups_ ABSL_GUARDED_BY(mu_);  // by id
  uint64_t counted_bytes_ ABSL_GUARDED_BY(mu_) = 0;                  // in the metric
};

}  // namespace kdb::backup
