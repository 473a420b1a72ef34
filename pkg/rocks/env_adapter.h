// Lets RocksDB do all its file operations through our FileSystem, so that tests can take away what
// was not synced.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/status.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/env/file_system.h"
#include "pkg/rocks/patience.h"
#include "pkg/rocks/read_watch.h"

namespace kdb::rocks {

// RESOURCE_EXHAUSTED and UNAVAILABLE become NoSpace, after which RocksDB can go on; NOT_FOUND
// becomes PathNotFound, which it treats on its own.
rocksdb::IOStatus ToRocks(const absl::Status& status);
// NoSpace becomes what it was; I/O errors DATA_LOSS, corruption the kind that is IsDamage, but
// UNIMPLEMENTED where RocksDB does not know the version of a file's format; Incomplete and
// TimedOut, of a read that may not go to a disk, OUT_OF_RANGE.
absl::Status FromRocks(const rocksdb::Status& status);

// While it lives, this thread's reads of blob files fail with TimedOut. RocksDB 7.8 has no option
// that stops a Get before a blob, and passes none of a Get's options to that read.
class WithoutBlobs {
 public:
  WithoutBlobs() { active_ = true; }
  ~WithoutBlobs() { active_ = false; }
  WithoutBlobs(const WithoutBlobs&) = delete;
  WithoutBlobs& operator=(const WithoutBlobs&) = delete;

  static bool active() { return active_; }

 private:
  static inline constinit thread_local bool active_ = false;
};

// Thread-safe. Appends are not buffered here: RocksDB's writer hands over whole buffers.
class EnvAdapter final : public rocksdb::FileSystem {
 public:
  // `fs` and `reads` outlive it. `patience` is that of the jobs that use it.
  explicit EnvAdapter(kdb::FileSystem& fs,
                      std::shared_ptr<Patience> patience = std::make_shared<Patience>(),
                      ReadWatch* reads = nullptr)
      : fs_(fs), patience_(std::move(patience)), reads_(reads) {}

  const char* Name() const override { return "kdb"; }

  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions&,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* result,
                                      rocksdb::IODebugContext*) override;
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions&,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext*) override;
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* result,
                                    rocksdb::IODebugContext*) override;
  rocksdb::IOStatus NewDirectory(const std::string& path, const rocksdb::IOOptions&,
                                 std::unique_ptr<rocksdb::FSDirectory>* result,
                                 rocksdb::IODebugContext*) override;
  // RocksDB's own logger asserts (in Debian's build, too) when it writes after an error: a full
  // disk would end the process. Never waits: other threads that log would wait, too.
  rocksdb::IOStatus NewLogger(const std::string& path, const rocksdb::IOOptions&,
                              std::shared_ptr<rocksdb::Logger>* result,
                              rocksdb::IODebugContext*) override;

  rocksdb::IOStatus FileExists(const std::string& path, const rocksdb::IOOptions&,
                               rocksdb::IODebugContext*) override;
  rocksdb::IOStatus IsDirectory(const std::string& path, const rocksdb::IOOptions&, bool* is_dir,
                                rocksdb::IODebugContext*) override;
  rocksdb::IOStatus GetChildren(const std::string& dir, const rocksdb::IOOptions&,
                                std::vector<std::string>* result,
                                rocksdb::IODebugContext*) override;
  rocksdb::IOStatus GetFileSize(const std::string& path, const rocksdb::IOOptions&, uint64_t* size,
                                rocksdb::IODebugContext*) override;
  rocksdb::IOStatus GetFileModificationTime(const std::string& path, const rocksdb::IOOptions&,
                                            uint64_t* time, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions&,
                                 uint64_t* bytes, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus GetAbsolutePath(const std::string& path, const rocksdb::IOOptions&,
                                    std::string* result, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus GetTestDirectory(const rocksdb::IOOptions&, std::string* path,
                                     rocksdb::IODebugContext*) override;

  rocksdb::IOStatus CreateDir(const std::string& dir, const rocksdb::IOOptions&,
                              rocksdb::IODebugContext*) override;
  rocksdb::IOStatus CreateDirIfMissing(const std::string& dir, const rocksdb::IOOptions&,
                                       rocksdb::IODebugContext*) override;
  rocksdb::IOStatus DeleteDir(const std::string& dir, const rocksdb::IOOptions&,
                              rocksdb::IODebugContext*) override;
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions&,
                               rocksdb::IODebugContext*) override;
  rocksdb::IOStatus Truncate(const std::string& path, size_t size, const rocksdb::IOOptions&,
                             rocksdb::IODebugContext*) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions&, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to,
                             const rocksdb::IOOptions&, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus LockFile(const std::string& path, const rocksdb::IOOptions&,
                             rocksdb::FileLock** lock, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus UnlockFile(rocksdb::FileLock* lock, const rocksdb::IOOptions&,
                               rocksdb::IODebugContext*) override;

 private:
  // Opens a file of the database.
  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode);
  rocksdb::IOStatus OpenForRandomReads(const std::string& path,
                                       std::unique_ptr<rocksdb::FSRandomAccessFile>* result);

  kdb::FileSystem& fs_;
  const std::shared_ptr<Patience> patience_;  // shared with the environment and the engine
  ReadWatch* const reads_;                    // may be null
};

}  // namespace kdb::rocks
