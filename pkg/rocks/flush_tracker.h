// Knows when flushes end. After one Resume, RocksDB 7.8's Flush returns before the flush is done,
// for as long as the database is open (seen in rocks_engine_test), so the engine waits by itself.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <chrono>
#include <cstdint>

#include "absl/status/status.h"
#include "pkg/base/mutex.h"

namespace kdb::rocks {

// Thread-safe.
class FlushTracker final : public rocksdb::EventListener {
 public:
  struct State {
    uint64_t flushes = 0;          // completed
    uint64_t errors = 0;           // that end flushes, too
    rocksdb::Status error;         // the last
    uint64_t manifest_errors = 0;  // since the last new MANIFEST (space/obsolete_files.h)
    uint64_t recoveries = 0;       // each has enabled deletions
    // The first that nobody can mend. RocksDB itself refuses writes only some time after it told
    // this.
    rocksdb::Status broken;
    absl::Status shortage;  // not OK: a flush waits until this is over
    uint64_t changes = 0;   // of what a flush waits for
  };

  State state() const {
    MutexLock lock(mu_);
    return state_;
  }
  // Returns when there is a change after `seen`, or at the deadline.
  State WaitForChange(const State& seen, std::chrono::steady_clock::time_point deadline =
                                             std::chrono::steady_clock::time_point::max()) const {
    MutexLock lock(mu_);
    while (state_.changes == seen.changes && changed_.WaitUntil(mu_, deadline)) {
    }
    return state_;
  }
  // As Patience tells it.
  void SetShortage(const absl::Status& shortage) {
    MutexLock lock(mu_);
    state_.shortage = shortage;
    NoteChangeLocked();
  }
  void ForgetManifestErrors(uint64_t count) {
    MutexLock lock(mu_);
    state_.manifest_errors -= count;
  }

  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    MutexLock lock(mu_);
    ++state_.flushes;
    NoteChangeLocked();
  }
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    // Flushes go on.
    if (reason == rocksdb::BackgroundErrorReason::kCompaction && error->IsNoSpace()) return;
    MutexLock lock(mu_);
    ++state_.errors;
    if (reason == rocksdb::BackgroundErrorReason::kManifestWrite ||
        reason == rocksdb::BackgroundErrorReason::kManifestWriteNoWAL) {
      ++state_.manifest_errors;
    }
    state_.error = *error;
    if (!error->IsNoSpace() && state_.broken.ok()) state_.broken = *error;
    NoteChangeLocked();
  }
  // RocksDB's own recovery from a full disk polls every five seconds and makes Resume fail
  // meanwhile: the engine resumes when it is next used instead.
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status,
                            bool* auto_recovery) override {
    *auto_recovery = false;
  }
  void OnErrorRecoveryEnd(const rocksdb::BackgroundErrorRecoveryInfo& info) override {
    // RocksDB only forgets a soft error, such as a compaction's without room.
    if (info.old_bg_error.severity() == rocksdb::Status::kSoftError) return;
    MutexLock lock(mu_);
    ++state_.recoveries;
    state_.manifest_errors = 0;
  }

 private:
  void NoteChangeLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    ++state_.changes;
    changed_.NotifyAll();
  }

  mutable Mutex mu_;
  mutable CondVar changed_;
  State state_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::rocks
