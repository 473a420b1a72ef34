#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <deque>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "fmt/format.h"
#include "pkg/base/mutex.h"
#include "pkg/base/status.h"
#include "pkg/env/errno_status.h"
#include "pkg/env/file_system.h"

namespace kdb {
namespace {

absl::Status FromErrno(std::string_view call, std::string_view path) {
  return ErrnoStatus(errno, call, path);
}

// A file descriptor, closed on destruction.
class Fd {
 public:
  explicit Fd(int fd) : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Fd& operator=(Fd&&) = delete;
  ~Fd() {
    if (fd_ >= 0) ::close(fd_);
  }
  int get() const { return fd_; }
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

absl::StatusOr<Fd> OpenFd(const std::string& path, int flags) {
  int fd;
  do {
    fd = ::open(path.c_str(), flags | O_CLOEXEC, 0644);
  } while (fd < 0 && errno == EINTR);
  if (fd < 0) return FromErrno("open", path);
  return Fd(fd);
}

class PosixFile : public File {
 public:
  PosixFile(std::string path, Fd fd) : path_(std::move(path)), fd_(std::move(fd)) {}

  absl::StatusOr<size_t> ReadAt(uint64_t offset, size_t n, char* out) const override {
    size_t done = 0;
    while (done < n) {
      ssize_t r = ::pread(fd_.get(), out + done, n - done, static_cast<off_t>(offset + done));
      if (r < 0 && errno == EINTR) continue;
      if (r < 0) return FromErrno("pread", path_);
      if (r == 0) break;
      done += static_cast<size_t>(r);
    }
    return done;
  }

  absl::StatusOr<bool> TryReadAt(uint64_t offset, size_t n, char* out) const override {
    const iovec buffer{.iov_base = out, .iov_len = n};
    const ssize_t count = ::preadv2(fd_.get(), &buffer, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    if (count == static_cast<ssize_t>(n)) return true;
    // File systems, old kernels and sandboxes each refuse with another error. Some kernels have
    // returned EIO for a healthy disk, so only ReadAt reports a failure.
    const bool refused = count < 0 && errno != EAGAIN && errno != EINTR;
    if (refused || !ReadAhead(offset, n).ok()) return File::TryReadAt(offset, n, out);
    return false;
  }

  absl::Status WriteAt(uint64_t offset, std::string_view data) override {
    while (!data.empty()) {
      ssize_t w = ::pwrite(fd_.get(), data.data(), data.size(), static_cast<off_t>(offset));
      if (w < 0 && errno == EINTR) continue;
      if (w < 0) return FromErrno("pwrite", path_);
      data.remove_prefix(static_cast<size_t>(w));
      offset += static_cast<uint64_t>(w);
    }
    return absl::OkStatus();
  }

  absl::Status Allocate(uint64_t size) override {
    int error;
    do {
      error = ::posix_fallocate(fd_.get(), 0, static_cast<off_t>(size));
    } while (error == EINTR);
    return error == 0 ? absl::OkStatus() : ErrnoStatus(error, "posix_fallocate", path_);
  }

  absl::Status Truncate(uint64_t size) override {
    return Check(::ftruncate(fd_.get(), static_cast<off_t>(size)), "ftruncate");
  }

  absl::StatusOr<uint64_t> Size() const override {
    struct stat st = {};
    if (::fstat(fd_.get(), &st) != 0) return FromErrno("fstat", path_);
    return static_cast<uint64_t>(st.st_size);
  }

  absl::Status AdviseRandomReads() override {
    errno = ::posix_fadvise(fd_.get(), 0, 0, POSIX_FADV_RANDOM);
    return Check(errno == ENOSYS ? 0 : errno, "posix_fadvise");
  }
  absl::Status ReadAhead(uint64_t offset, size_t n) const override {
    const int error = ::posix_fadvise(fd_.get(), static_cast<off_t>(offset), static_cast<off_t>(n),
                                      POSIX_FADV_WILLNEED);
    return error == 0 ? absl::OkStatus() : ErrnoStatus(error, "posix_fadvise", path_);
  }
  absl::Status DataSync() override { return Check(::fdatasync(fd_.get()), "fdatasync"); }
  absl::Status Sync() override { return Check(::fsync(fd_.get()), "fsync"); }

  absl::Status Close() override {
    int fd = fd_.Release();
    return fd < 0 ? absl::OkStatus() : Check(::close(fd), "close");
  }

 private:
  absl::Status Check(int result, std::string_view call) const {
    return result == 0 ? absl::OkStatus() : FromErrno(call, path_);
  }

  const std::string path_;
  Fd fd_;
};

class PosixLock : public FileLock {
 public:
  explicit PosixLock(Fd fd) : fd_(std::move(fd)) {}

 private:
  Fd fd_;  // closing it releases the flock
};

int FlagsOf(OpenMode mode) {
  switch (mode) {
    case OpenMode::kReadOnly:
      return O_RDONLY;
    case OpenMode::kReadWrite:
      return O_RDWR;
    case OpenMode::kCreateNew:
      return O_RDWR | O_CREAT | O_EXCL;
    case OpenMode::kCreateOrTruncate:
      return O_RDWR | O_CREAT | O_TRUNC;
  }
  return O_RDONLY;
}

// Directories that were synced last, open: names that have changed must become durable also when
// the process has no descriptor left. Thread-safe.
class SyncedDirs {
 public:
  absl::StatusOr<std::shared_ptr<const Fd>> Open(const std::string& path) {
    if (std::shared_ptr<const Fd> kept = Take(path); kept != nullptr && IsAt(*kept, path)) {
      return Keep(path, std::move(kept));
    }
    KDB_ASSIGN_OR_RETURN(Fd fd, OpenFd(path, O_RDONLY | O_DIRECTORY));
    return Keep(path, std::make_shared<const Fd>(std::move(fd)));
  }

 private:
  static constexpr size_t kMost = 8;
  struct Dir {
    std::string path;
    std::shared_ptr<const Fd> fd;  // shared with those that sync it now
  };

  // Another one may have taken its place.
  static bool IsAt(const Fd& fd, const std::string& path) {
    struct stat kept = {}, there = {};
    return ::fstat(fd.get(), &kept) == 0 && ::stat(path.c_str(), &there) == 0 &&
           kept.st_dev == there.st_dev && kept.st_ino == there.st_ino;
  }
  std::shared_ptr<const Fd> Take(const std::string& path) {
    MutexLock lock(mu_);
    auto it =
        std::find_if(dirs_.begin(), dirs_.end(), [&](const Dir& d) { return d.path == path; });
    if (it == dirs_.end()) return nullptr;
    std::shared_ptr<const Fd> fd = std::move(it->fd);
    dirs_.erase(it);
    return fd;
  }
  std::shared_ptr<const Fd> Keep(const std::string& path, std::shared_ptr<const Fd> fd) {
    std::deque<Dir> gone;  // closed behind the lock
    MutexLock lock(mu_);
    dirs_.push_back({path, fd});
    while (dirs_.size() > kMost) {
      gone.push_back(std::move(dirs_.front()));
      dirs_.pop_front();
    }
    return fd;
  }

  Mutex mu_;
  std::deque<Dir> dirs_ ABSL_GUARDED_BY(mu_);  // the one synced last is last
};

class PosixFileSystem : public FileSystem {
 public:
  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    KDB_ASSIGN_OR_RETURN(Fd fd, OpenFd(path, FlagsOf(mode)));
    return std::make_unique<PosixFile>(path, std::move(fd));
  }

  absl::StatusOr<bool> Exists(const std::string& path) override {
    struct stat st = {};
    if (::stat(path.c_str(), &st) == 0) return true;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return FromErrno("stat", path);
  }

  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) override {
    DIR* stream = ::opendir(dir.c_str());
    if (stream == nullptr) return FromErrno("opendir", dir);
    std::vector<std::string> names;
    errno = 0;
    while (const dirent* entry = ::readdir(stream)) {
      std::string name = entry->d_name;
      if (name != "." && name != "..") names.push_back(std::move(name));
    }
    int error = errno;
    ::closedir(stream);
    if (error != 0) return ErrnoStatus(error, "readdir", dir);
    std::sort(names.begin(), names.end());
    return names;
  }

  absl::Status CreateDir(const std::string& dir) override {
    if (::mkdir(dir.c_str(), 0755) == 0) return absl::OkStatus();
    int error = errno;
    struct stat st = {};
    if (error == EEXIST && ::stat(dir.c_str(), &st) == 0 && S_ISDIR(st.st_mode)) {
      return absl::OkStatus();
    }
    return ErrnoStatus(error, "mkdir", dir);
  }

  absl::Status Rename(const std::string& from, const std::string& to) override {
    return Check(::rename(from.c_str(), to.c_str()), "rename", from);
  }
  absl::Status HardLink(const std::string& from, const std::string& to) override {
    return Check(::link(from.c_str(), to.c_str()), "link", from);
  }
  absl::Status Remove(const std::string& path) override {
    return Check(::unlink(path.c_str()), "unlink", path);
  }
  absl::Status RemoveDir(const std::string& dir) override {
    return Check(::rmdir(dir.c_str()), "rmdir", dir);
  }

  absl::Status SyncDir(const std::string& dir) override {
    KDB_ASSIGN_OR_RETURN(const std::shared_ptr<const Fd> fd, synced_dirs_.Open(dir));
    return Check(::fsync(fd->get()), "fsync", dir);
  }

  absl::StatusOr<uint64_t> FileSize(const std::string& path) override {
    struct stat st = {};
    if (::stat(path.c_str(), &st) != 0) return FromErrno("stat", path);
    return static_cast<uint64_t>(st.st_size);
  }

  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    KDB_ASSIGN_OR_RETURN(Fd fd, OpenFd(path, O_RDWR | O_CREAT));
    // flock, not fcntl: it also excludes a second holder within this process.
    if (::flock(fd.get(), LOCK_EX | LOCK_NB) == 0) {
      return std::make_unique<PosixLock>(std::move(fd));
    }
    if (errno != EWOULDBLOCK) return FromErrno("flock", path);
    return absl::FailedPreconditionError(
        fmt::format("{} is locked: another process uses this directory", path));
  }

  absl::StatusOr<Space> DiskSpace(const std::string& path) override {
    struct statvfs st = {};
    if (::statvfs(path.c_str(), &st) != 0) return FromErrno("statvfs", path);
    return Space{.total_bytes = (st.f_blocks - st.f_bfree + st.f_bavail) * st.f_frsize,
                 .available_bytes = st.f_bavail * st.f_frsize};
  }

 private:
  static absl::Status Check(int result, std::string_view call, const std::string& path) {
    return result == 0 ? absl::OkStatus() : FromErrno(call, path);
  }

  SyncedDirs synced_dirs_;
};

}  // namespace

std::unique_ptr<FileSystem> NewPosixFileSystem() { return std::make_unique<PosixFileSystem>(); }

}  // namespace kdb
