#include "pkg/rocks/space/obsolete_files.h"

#include <rocksdb/version.h>

#include <vector>

#include "pkg/base/status.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/space/layout.h"

namespace kdb::rocks {
namespace {

// Later versions keep only the files that the failed write named.
constexpr bool kManifestErrorDisablesDeletions = ROCKSDB_MAJOR < 9;

// RocksDB counts the calls that disable deletions, such as a checkpoint's. This function takes one
// call back. At zero, RocksDB deletes all obsolete files.
absl::Status EnableDeletionsOnce(rocksdb::DB& db) {
#if ROCKSDB_MAJOR < 9
  return FromRocks(db.EnableFileDeletions(/*force=*/false));
#else
  return FromRocks(db.EnableFileDeletions());
#endif
}

// Returns an upper bound of what a new MANIFEST and a new file of options take.
uint64_t RoomForManifest(const Layout& layout) {
  constexpr uint64_t kOptionsBytes = 64 << 10, kBytesPerFile = 256;
  uint64_t bytes = kOptionsBytes + layout.blobs.size() * kBytesPerFile;
  for (const std::vector<Table>& level : layout.levels) {
    for (const Table& table : level) {
      bytes += kBytesPerFile + table.first.size() + table.last.size();
    }
  }
  return bytes;
}

}  // namespace

absl::Status ObsoleteFiles::Purge() {
  MutexLock lock(mu_);
  std::pair<uint64_t, uint64_t> versions;
  db_.GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &versions.first);
  db_.GetIntProperty(rocksdb::DB::Properties::kNumLiveVersions, &versions.second);
  if (std::exchange(purged_at_, versions) == versions) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(FromRocks(db_.DisableFileDeletions()));
  return EnableDeletionsOnce(db_);
}

absl::StatusOr<bool> ObsoleteFiles::RenewManifest(uint64_t free_bytes) {
  MutexLock lock(mu_);
  // The new MANIFEST answers only the errors that came before it.
  const uint64_t errors = flushes_.state().manifest_errors;
  if (errors == 0) return true;
  // A failed try would leave a part of a MANIFEST behind.
  if (free_bytes < RoomForManifest(Layout::Of(db_))) return false;
  // Setting any option writes to the MANIFEST, and the first write after an error starts a new one.
  KDB_RETURN_IF_ERROR(FromRocks(db_.SetOptions({{"report_bg_io_stats", "false"}})));
  flushes_.ForgetManifestErrors(errors);
  for (uint64_t i = 0; kManifestErrorDisablesDeletions && i < errors; ++i) {
    KDB_RETURN_IF_ERROR(EnableDeletionsOnce(db_));
  }
  return true;
}

absl::Status ObsoleteFiles::Resume(absl::FunctionRef<rocksdb::Status()> resume) {
  if (resuming_.exchange(true)) return absl::UnavailableError("another thread resumes RocksDB");
  MutexLock lock(mu_);
  absl::Status status =
      kManifestErrorDisablesDeletions ? ResumeWithoutDeletionsLocked(resume) : FromRocks(resume());
  resuming_ = false;
  return status;
}

// If the last write of the MANIFEST failed, RocksDB 7.8's Resume asserts that deletions are
// disabled, and Debian's build checks assertions. A failed SetOptions or CompactFiles leaves
// deletions enabled, so this method disables them.
absl::Status ObsoleteFiles::ResumeWithoutDeletionsLocked(
    absl::FunctionRef<rocksdb::Status()> resume) {
  const uint64_t recoveries = flushes_.state().recoveries;
  KDB_RETURN_IF_ERROR(FromRocks(db_.DisableFileDeletions()));
  absl::Status status = FromRocks(resume());
  // A recovery has already enabled deletions. A second call could overrule a newer error.
  if (flushes_.state().recoveries == recoveries) status.Update(EnableDeletionsOnce(db_));
  return status;
}

}  // namespace kdb::rocks
