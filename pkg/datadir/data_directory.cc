#include "pkg/datadir/data_directory.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/datadir/abandoned.h"
#include "pkg/datadir/quarantine.h"

namespace kdb::datadir {

absl::StatusOr<std::unique_ptr<DataDirectory>> DataDirectory::Open(FileSystem& fs, std::string path,
                                                                   ServerKind kind,
                                                                   Random& random) {
  std::unique_ptr<DataDirectory> directory(new DataDirectory(fs, std::move(path)));
  KDB_RETURN_IF_ERROR(CreateDirs(fs, directory->path_));
  KDB_ASSIGN_OR_RETURN(directory->lock_, fs.Lock(directory->path_ + "/LOCK"));
  KDB_ASSIGN_OR_RETURN(Identity identity, LoadIdentity(fs, directory->path_, kind, random));
  KDB_ASSIGN_OR_RETURN(directory->abandoned_, IsAbandoned(fs, directory->path_));
  absl::Status quarantined = CheckNotQuarantined(fs, directory->path_);
  MutexLock lock(directory->mu_);
  directory->identity_ = std::move(identity);
  directory->quarantined_ = std::move(quarantined);
  return directory;
}

Identity DataDirectory::identity() const {
  MutexLock lock(mu_);
  return identity_;
}

absl::Status DataDirectory::Quarantined() const {
  MutexLock lock(mu_);
  return quarantined_;
}

absl::Status DataDirectory::AcceptBirth(const catalog::BirthCertificate& certificate) {
  Identity identity = this->identity();
  KDB_RETURN_IF_ERROR(datadir::AcceptBirth(fs_, path_, certificate, &identity));
  MutexLock lock(mu_);
  identity_ = std::move(identity);
  return absl::OkStatus();
}

absl::Status DataDirectory::EnterQuarantine(const absl::Status& damage) {
  if (absl::Status noted = Quarantine(fs_, path_, damage); !noted.ok()) {
    return WithContext(fmt::format("{} could not be quarantined ({}); do not start a server on it",
                                   path_, std::string(noted.message())),
                       damage);
  }
  absl::Status quarantined = CheckNotQuarantined(fs_, path_);
  MutexLock lock(mu_);
  quarantined_ = quarantined;
  return quarantined;
}

absl::Status DataDirectory::Abandon() {
  KDB_RETURN_IF_ERROR(datadir::Abandon(fs_, path_));
  abandoned_ = true;
  return absl::OkStatus();
}

}  // namespace kdb::datadir
