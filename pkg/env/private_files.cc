#include "pkg/env/private_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "pkg/env/errno_status.h"

namespace kdb {

void KeepNewFilesPrivate() { ::umask(::umask(S_IRWXO) | S_IRWXO); }

absl::Status MakePrivate(const std::string& path) {
  struct stat info = {};
  if (::stat(path.c_str(), &info) != 0) {
    return errno == ENOENT ? absl::OkStatus() : ErrnoStatus(errno, "stat", path);
  }
  if (info.st_uid != ::geteuid() || (info.st_mode & S_ISVTX) != 0 ||
      (info.st_mode & S_IRWXO) == 0) {
    return absl::OkStatus();
  }
  const mode_t mode = info.st_mode & (S_ISUID | S_ISGID | S_IRWXU | S_IRWXG);
  return ::chmod(path.c_str(), mode) == 0 ? absl::OkStatus() : ErrnoStatus(errno, "chmod", path);
}

}  // namespace kdb
