#include <memory>
#include <string>

#include "pkg/base/log_trouble.h"
#include "pkg/base/status.h"
#include "pkg/datadir/quarantine.h"

namespace kdb::datadir {

absl::Status LiftQuarantineOfLostEnd(FileSystem& fs, const std::string& dir) {
  if (!NamesTrouble(CheckNotQuarantined(fs, dir).ToString(), kLostLogEnd)) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const std::unique_ptr<FileLock> lock, fs.Lock(dir + "/LOCK"));
  KDB_RETURN_IF_ERROR(fs.Remove(dir + "/quarantine"));
  return fs.SyncDir(dir);
}

}  // namespace kdb::datadir
