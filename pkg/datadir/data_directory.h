// A server's data directory, held for this process alone.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/base/mutex.h"
#include "pkg/datadir/identity.h"

namespace kdb::datadir {

// Thread-safe, but only one call of AcceptBirth, EnterQuarantine or Abandon may write at a time.
class DataDirectory {
 public:
  // Creates what is missing. FAILED_PRECONDITION: another process has it, or it belongs to another
  // kind of server. DATA_LOSS: its identity is damaged. `fs` outlives it.
  static absl::StatusOr<std::unique_ptr<DataDirectory>> Open(FileSystem& fs, std::string path,
                                                             ServerKind kind, Random& random);

  const std::string& path() const { return path_; }
  Identity identity() const;
  // As datadir::AcceptBirth. Writes nothing once the directory is born.
  absl::Status AcceptBirth(const catalog::BirthCertificate& certificate);

  // OK, or DATA_LOSS: why no member runs on this directory ever again (quarantine.h).
  absl::Status Quarantined() const;
  // Always DATA_LOSS: Quarantined(), which has the first damage, or why that could not be made
  // durable.
  absl::Status EnterQuarantine(const absl::Status& damage);

  // Whether the directory is fenced, durably (abandoned.h).
  bool abandoned() const { return abandoned_; }
  absl::Status Abandon();

 private:
  DataDirectory(FileSystem& fs, std::string path) : fs_(fs), path_(std::move(path)) {}

  FileSystem& fs_;
  const std::string path_;
  std::unique_ptr<FileLock> lock_;
  std::atomic<bool> abandoned_ = false;

  mutable Mutex mu_;
  Identity identity_ ABSL_GUARDED_BY(mu_);
  absl::Status quarantined_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::datadir
