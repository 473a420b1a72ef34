// Has RocksDB delete the files that compactions have replaced. RocksDB leaves some of these files
// to its next flush, but on a full disk that flush needs their room first.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstdint>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/mutex.h"
#include "pkg/rocks/flush_tracker.h"

namespace kdb::rocks {

// Thread-safe.
class ObsoleteFiles {
 public:
  // Both outlive this object, and `flushes` listens to `db`.
  ObsoleteFiles(rocksdb::DB& db, FlushTracker& flushes) : db_(db), flushes_(flushes) {}

  // Deletes the files that a Get still used when their compaction ended. Lists the directory, but
  // only if the tables or their readers have changed since the last call.
  absl::Status Purge();
  // After a background job's failed write of the MANIFEST, RocksDB 7.8 deletes nothing until
  // Resume, because that MANIFEST may name any file. A new MANIFEST removes the reason, so this
  // method writes one, if the disk has the room. False: compactions cannot free room yet.
  absl::StatusOr<bool> RenewManifest(uint64_t free_bytes);
  // Runs `resume`, which calls DB::Resume. That call may also enable deletions, so Purge and
  // RenewManifest wait meanwhile. UNAVAILABLE: another thread is resuming.
  absl::Status Resume(absl::FunctionRef<rocksdb::Status()> resume);

 private:
  absl::Status ResumeWithoutDeletionsLocked(absl::FunctionRef<rocksdb::Status()> resume)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  rocksdb::DB& db_;
  FlushTracker& flushes_;
  std::atomic<bool> resuming_ = false;
  Mutex mu_;  // held over I/O, because two calls that enable deletions must not overlap
  // The number of RocksDB's current version, and the count of versions in use, at the last Purge.
  std::pair<uint64_t, uint64_t> purged_at_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::rocks
