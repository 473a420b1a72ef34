#include "pkg/rocks/env_adapter.h"

#include <fmt/chrono.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <ctime>
#include <iterator>
#include <optional>
#include <utility>

#include "pkg/base/mutex.h"
#include "pkg/base/status.h"
#include "pkg/rocks/ingestion.h"
#include "pkg/rocks/manifest_tail.h"
#include "pkg/rocks/table_read_check.h"
#include "pkg/storage/table_damage.h"
#include "pkg/storage/without_waiting.h"

namespace kdb::rocks {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using storage::WithoutWaiting;

constexpr uint64_t kMostUnsynced = 4 << 20;  // bytes of one file
// The time of a larger read depends on its size, so that time measures load.
constexpr size_t kLargestWatchedRead = 1 << 20;

// RocksDB goes on after one kind of error alone, a full disk. So UNAVAILABLE passes through it as
// that, and is known again by these words.
constexpr std::string_view kShortage = "not the disk: ";

// What RocksDB calls corruption where it meets a format that it does not know.
constexpr std::string_view kUnknownFormats[] = {
    // A table's.
    "unsupported format_version",
    "unsupported checksum type",
    "Unknown Footer version",
    // A blob file's.
    "Unknown header version",
    // A MANIFEST's.
    "unknown tag",
    "custom field not supported",
    "Forward incompatible custom field",
};

bool IsOfUnknownFormat(std::string_view message) {
  return std::any_of(std::begin(kUnknownFormats), std::end(kUnknownFormats),
                     [&](std::string_view words) { return message.find(words) != message.npos; });
}

absl::Status FromNoSpace(const std::string& message) {
  const size_t shortage = message.find(kShortage);
  if (shortage == message.npos) return absl::ResourceExhaustedError(message);
  return absl::UnavailableError(message.substr(shortage + kShortage.size()));
}

absl::Status FromCorruption(const std::string& message) {
  // A MANIFEST's record has the right checksum, but a table's first key is of an unknown type.
  if (message.find("VersionEdit: new-file4 entry") != message.npos) {
    return absl::UnimplementedError(fmt::format(
        "{}: a newer RocksDB wrote this data, and RocksDB {} cannot open it (Debian 12 has 7.8, "
        "and Debian 13 has 9.10); use programs that were built on the system that wrote it",
        message, rocksdb::GetRocksVersionAsString()));
  }
  if (!IsOfUnknownFormat(message)) return storage::TableDamageError(message);
  return absl::UnimplementedError(fmt::format(
      "{}: a file was written by a newer release (run that one) or is damaged", message));
}

// After a failed switch to a new MANIFEST, RocksDB 7.8 takes the old one for obsolete, although
// CURRENT still names it. A restart would then find no database. An unfinished checkpoint loses
// its CURRENT first, because listings are sorted.
absl::Status CheckNotCurrentManifest(FileSystem& fs, const std::string& path) {
  const std::string dir = ParentOf(path);
  if (!path.starts_with(dir + "/MANIFEST-")) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const std::optional<std::string> current, ManifestOf(fs, dir));
  if (current == path) return absl::FailedPreconditionError("CURRENT still names " + path);
  return fs.SyncDir(dir);  // a failed sync may have left the old CURRENT on the disk
}

bool HasBlobs(std::string_view path) { return path.ends_with(".blob"); }

class SequentialFile final : public rocksdb::FSSequentialFile {
 public:
  explicit SequentialFile(std::unique_ptr<File> file) : file_(std::move(file)) {}

  IOStatus Read(size_t n, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) override {
    auto count = file_->ReadAt(offset_, n, scratch);
    if (!count.ok()) return ToRocks(count.status());
    offset_ += *count;
    *result = Slice(scratch, *count);
    return IOStatus::OK();
  }
  IOStatus Skip(uint64_t n) override {
    offset_ += n;
    return IOStatus::OK();
  }

 private:
  const std::unique_ptr<File> file_;
  uint64_t offset_ = 0;
};

class RandomAccessFile final : public rocksdb::FSRandomAccessFile {
 public:
  RandomAccessFile(std::unique_ptr<File> file, std::string path, ReadWatch* watch)
      : file_(std::move(file)), path_(std::move(path)), has_blobs_(HasBlobs(path_)), watch_(watch) {
    if (TableReadCheck* check = Check()) check->NoteOpening(this);
  }
  ~RandomAccessFile() override {
    if (TableReadCheck* check = Check()) check->NoteClosed(this, path_);
  }

  IOStatus Read(uint64_t offset, size_t n, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    IOStatus status = ReadUnchecked(offset, n, result, scratch);
    if (TableReadCheck* check = Check()) {
      status.ok() ? check->NoteRead(path_, offset, n, {result->data(), result->size()})
                  : check->NoteError(status);
    }
    return status;
  }
  // A check must never get NotSupported: RocksDB would then read many blocks at once, and the check
  // would take that read for one damaged block.
  IOStatus Prefetch(uint64_t offset, size_t n, const IOOptions&, IODebugContext*) override {
    return Check() == nullptr ? IOStatus::NotSupported() : ToRocks(file_->ReadAhead(offset, n));
  }

 private:
  TableReadCheck* Check() const { return has_blobs_ ? nullptr : TableReadCheck::current(); }

  IOStatus ReadUnchecked(uint64_t offset, size_t n, Slice* result, char* scratch) const {
    if (has_blobs_ && WithoutBlobs::active()) return IOStatus::TimedOut("a large value");
    std::optional<ReadWatch::Read> watched;
    if (watch_ != nullptr && n <= kLargestWatchedRead) watched.emplace(*watch_);
    if (WithoutWaiting* attempt = WithoutWaiting::current()) {
      IOStatus status = TryRead(*attempt, offset, n, scratch);
      if (status.ok()) *result = Slice(scratch, n);
      return status;
    }
    auto count = file_->ReadAt(offset, n, scratch);
    if (!count.ok()) return ToRocks(count.status());
    *result = Slice(scratch, *count);
    return IOStatus::OK();
  }
  IOStatus TryRead(WithoutWaiting& attempt, uint64_t offset, size_t n, char* out) const {
    using Miss = WithoutWaiting::Miss;
    // RocksDB goes on without a filter that it cannot read, and would load blocks in vain.
    if (attempt.miss() != Miss::kNone) return IOStatus::TimedOut();
    const absl::StatusOr<bool> read = file_->TryReadAt(offset, n, out);
    if (!read.ok() && !absl::IsUnimplemented(read.status())) return ToRocks(read.status());
    if (read.ok() && *read) return IOStatus::OK();
    attempt.Note(read.ok() ? Miss::kStarted : Miss::kRefused);
    return IOStatus::TimedOut();
  }

  const std::unique_ptr<File> file_;
  const std::string path_;
  const bool has_blobs_;
  ReadWatch* const watch_;
};

class WritableFile final : public rocksdb::FSWritableFile {
 public:
  WritableFile(const FileOptions& options, std::unique_ptr<File> file)
      : FSWritableFile(options), file_(std::move(file)) {}

  using FSWritableFile::Append;
  IOStatus Append(const Slice& data, const IOOptions&, IODebugContext*) override {
    return ToRocks(Write(std::string_view(data.data(), data.size())));
  }
  IOStatus Truncate(uint64_t size, const IOOptions&, IODebugContext*) override {
    absl::Status status = file_->Truncate(size);
    if (status.ok()) size_ = size;
    return ToRocks(status);
  }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Sync(const IOOptions&, IODebugContext*) override { return ToRocks(file_->DataSync()); }
  IOStatus Fsync(const IOOptions&, IODebugContext*) override { return ToRocks(file_->Sync()); }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return ToRocks(file_->Close()); }
  uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }

 private:
  // Syncs every kMostUnsynced bytes: dirty pages that pile up are what the raft log's fdatasync
  // then waits for. RocksDB's own option (bytes_per_sync) heeds no more than the ends of writes,
  // and a large value is one write.
  absl::Status Write(std::string_view data) {
    while (!data.empty()) {
      std::string_view piece = data.substr(0, kMostUnsynced - unsynced_);
      KDB_RETURN_IF_ERROR(file_->WriteAt(size_, piece));
      data.remove_prefix(piece.size());
      size_ += piece.size();
      unsynced_ += piece.size();
      if (unsynced_ < kMostUnsynced) continue;
      KDB_RETURN_IF_ERROR(file_->DataSync());
      unsynced_ = 0;
    }
    return absl::OkStatus();
  }

  const std::unique_ptr<File> file_;
  uint64_t size_ = 0;
  uint64_t unsynced_ = 0;
};

class Directory final : public rocksdb::FSDirectory {
 public:
  Directory(kdb::FileSystem& fs, std::shared_ptr<Patience> patience, std::string path)
      : fs_(fs), patience_(std::move(patience)), path_(std::move(path)) {}
  IOStatus Fsync(const IOOptions&, IODebugContext*) override {
    return ToRocks(patience_->Try([this] { return fs_.SyncDir(path_); }));
  }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }

 private:
  kdb::FileSystem& fs_;
  const std::shared_ptr<Patience> patience_;  // shared with the environment and the engine
  const std::string path_;
};

class Lock final : public rocksdb::FileLock {
 public:
  explicit Lock(std::unique_ptr<kdb::FileLock> lock) : lock_(std::move(lock)) {}

 private:
  const std::unique_ptr<kdb::FileLock> lock_;
};

// Writes RocksDB's LOG. Lines that cannot be written are dropped. Thread-safe.
class InfoLog final : public rocksdb::Logger {
 public:
  explicit InfoLog(std::unique_ptr<File> file) : file_(std::move(file)) {}

  using Logger::Logv;
  void Logv(const char* format, va_list args) override {
    char text[512];
    int n = std::vsnprintf(text, sizeof(text), format, args);
    if (n < 0) return;
    std::string line = fmt::format("{:%FT%TZ} ", fmt::gmtime(std::time(nullptr)));
    line.append(text, std::min<size_t>(n, sizeof(text) - 1));
    if (line.back() != '\n') line.push_back('\n');
    MutexLock lock(mu_);  // over I/O, which page cache takes; lines keep their order
    if (file_->WriteAt(size_, line).ok()) size_ += line.size();
  }
  size_t GetLogFileSize() const override {
    MutexLock lock(mu_);
    return size_;
  }

 private:
  const std::unique_ptr<File> file_;
  mutable Mutex mu_;
  size_t size_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace

IOStatus ToRocks(const absl::Status& status) {
  if (status.ok()) return IOStatus::OK();
  const std::string message(status.message());
  switch (status.code()) {
    case absl::StatusCode::kNotFound:
      return IOStatus::PathNotFound(message);
    case absl::StatusCode::kResourceExhausted:
      return IOStatus::NoSpace(message);
    case absl::StatusCode::kUnavailable:
      return IOStatus::NoSpace(std::string(kShortage) + message);
    default:
      return IOStatus::IOError(message);
  }
}

absl::Status FromRocks(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  if (status.IsNoSpace()) return FromNoSpace(status.ToString());
  if (status.IsCorruption()) return FromCorruption(status.ToString());
  if (status.IsIOError()) return absl::DataLossError(status.ToString());
  if (status.IsNotFound()) return absl::NotFoundError(status.ToString());
  if (status.IsBusy() || status.IsTryAgain()) return absl::UnavailableError(status.ToString());
  if (status.IsIncomplete() || status.IsTimedOut()) {
    return absl::OutOfRangeError(status.ToString());
  }
  return absl::InternalError(status.ToString());
}

absl::StatusOr<std::unique_ptr<File>> EnvAdapter::Open(const std::string& path, OpenMode mode) {
  return patience_->Try([&] { return fs_.Open(path, mode); });
}

IOStatus EnvAdapter::NewSequentialFile(const std::string& path, const FileOptions&,
                                       std::unique_ptr<rocksdb::FSSequentialFile>* result,
                                       IODebugContext*) {
  auto file = Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return ToRocks(file.status());
  *result = std::make_unique<SequentialFile>(*std::move(file));
  return IOStatus::OK();
}

IOStatus EnvAdapter::NewRandomAccessFile(const std::string& path, const FileOptions&,
                                         std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                         IODebugContext*) {
  IOStatus status = OpenForRandomReads(path, result);
  if (TableReadCheck* check = TableReadCheck::current()) check->NoteError(status);
  return status;
}

IOStatus EnvAdapter::OpenForRandomReads(const std::string& path,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result) {
  // Opening must wait, or RocksDB would keep the table open without parts such as its filter.
  if (WithoutWaiting* attempt = WithoutWaiting::current()) {
    if (attempt->miss() == WithoutWaiting::Miss::kNone) {
      attempt->Note(WithoutWaiting::Miss::kRefused);
    }
    return IOStatus::TimedOut();
  }
  auto file = Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return ToRocks(file.status());
  // RocksDB knows when to read ahead: in scans and compactions.
  if (absl::Status advised = (*file)->AdviseRandomReads(); !advised.ok()) return ToRocks(advised);
  *result = std::make_unique<RandomAccessFile>(*std::move(file), path, reads_);
  return IOStatus::OK();
}

IOStatus EnvAdapter::NewWritableFile(const std::string& path, const FileOptions& options,
                                     std::unique_ptr<rocksdb::FSWritableFile>* result,
                                     IODebugContext*) {
  auto file = Open(path, OpenMode::kCreateOrTruncate);
  if (!file.ok()) return ToRocks(file.status());
  *result = std::make_unique<WritableFile>(options, *std::move(file));
  return IOStatus::OK();
}

IOStatus EnvAdapter::NewDirectory(const std::string& path, const IOOptions&,
                                  std::unique_ptr<rocksdb::FSDirectory>* result, IODebugContext*) {
  *result = std::make_unique<Directory>(fs_, patience_, path);
  return IOStatus::OK();
}

IOStatus EnvAdapter::NewLogger(const std::string& path, const IOOptions&,
                               std::shared_ptr<rocksdb::Logger>* result, IODebugContext*) {
  auto file = fs_.Open(path, OpenMode::kCreateOrTruncate);
  if (!file.ok()) return ToRocks(file.status());
  *result = std::make_shared<InfoLog>(*std::move(file));
  return IOStatus::OK();
}

IOStatus EnvAdapter::FileExists(const std::string& path, const IOOptions&, IODebugContext*) {
  auto exists = fs_.Exists(path);
  if (!exists.ok()) return ToRocks(exists.status());
  return *exists ? IOStatus::OK() : IOStatus::NotFound(path);
}

IOStatus EnvAdapter::IsDirectory(const std::string& path, const IOOptions&, bool* is_dir,
                                 IODebugContext*) {
  *is_dir = fs_.List(path).ok();
  return IOStatus::OK();
}

IOStatus EnvAdapter::GetChildren(const std::string& dir, const IOOptions&,
                                 std::vector<std::string>* result, IODebugContext*) {
  auto names = fs_.List(dir);
  if (!names.ok()) return ToRocks(names.status());
  *result = *std::move(names);
  return IOStatus::OK();
}

IOStatus EnvAdapter::GetFileSize(const std::string& path, const IOOptions&, uint64_t* size,
                                 IODebugContext*) {
  auto bytes = fs_.FileSize(path);
  if (!bytes.ok()) return ToRocks(bytes.status());
  *size = *bytes;
  return IOStatus::OK();
}

IOStatus EnvAdapter::GetFileModificationTime(const std::string&, const IOOptions&, uint64_t*,
                                             IODebugContext*) {
  return IOStatus::NotSupported("modification times");  // only FIFO compaction asks
}

IOStatus EnvAdapter::GetFreeSpace(const std::string& path, const IOOptions&, uint64_t* bytes,
                                  IODebugContext*) {
  auto space = fs_.DiskSpace(path);
  if (!space.ok()) return ToRocks(space.status());
  *bytes = space->available_bytes;
  return IOStatus::OK();
}

IOStatus EnvAdapter::GetAbsolutePath(const std::string& path, const IOOptions&, std::string* result,
                                     IODebugContext*) {
  *result = path;
  return IOStatus::OK();
}

IOStatus EnvAdapter::GetTestDirectory(const IOOptions&, std::string*, IODebugContext*) {
  return IOStatus::NotSupported("test directory");
}

IOStatus EnvAdapter::CreateDir(const std::string& dir, const IOOptions& options,
                               IODebugContext* context) {
  if (FileExists(dir, options, context).ok()) return IOStatus::IOError(dir, "exists");
  return ToRocks(fs_.CreateDir(dir));
}

IOStatus EnvAdapter::CreateDirIfMissing(const std::string& dir, const IOOptions&, IODebugContext*) {
  return ToRocks(fs_.CreateDir(dir));
}

IOStatus EnvAdapter::DeleteDir(const std::string& dir, const IOOptions&, IODebugContext*) {
  return ToRocks(fs_.RemoveDir(dir));
}

IOStatus EnvAdapter::DeleteFile(const std::string& path, const IOOptions&, IODebugContext*) {
  if (IsKeptForIngestion(path)) return IOStatus::Busy("the MANIFEST may name this table");
  // RocksDB may hold its mutex here, so the check is not retried. A later purge tries again.
  const absl::Status unused = CheckNotCurrentManifest(fs_, path);
  return ToRocks(unused.ok() ? fs_.Remove(path) : unused);
}

IOStatus EnvAdapter::Truncate(const std::string& path, size_t size, const IOOptions&,
                              IODebugContext*) {
  auto file = fs_.Open(path, OpenMode::kReadWrite);
  if (!file.ok()) return ToRocks(file.status());
  return ToRocks((*file)->Truncate(size));
}

IOStatus EnvAdapter::RenameFile(const std::string& from, const std::string& to, const IOOptions&,
                                IODebugContext*) {
  // RocksDB syncs the directory only afterwards: a power failure could leave a CURRENT that names a
  // new MANIFEST, and no MANIFEST of that name.
  if (to.ends_with("/CURRENT")) {
    absl::Status synced = patience_->Try([&] { return fs_.SyncDir(ParentOf(to)); });
    if (!synced.ok()) return ToRocks(synced);
  }
  return ToRocks(fs_.Rename(from, to));
}

IOStatus EnvAdapter::LinkFile(const std::string& from, const std::string& to, const IOOptions&,
                              IODebugContext*) {
  const absl::Status linked = fs_.HardLink(from, to);
  // A file system without hard links answers EPERM or EOPNOTSUPP. RocksDB then copies the file.
  if (absl::IsPermissionDenied(linked) || absl::IsUnknown(linked)) {
    return IOStatus::NotSupported(linked.ToString());
  }
  return ToRocks(linked);
}

IOStatus EnvAdapter::LockFile(const std::string& path, const IOOptions&, rocksdb::FileLock** lock,
                              IODebugContext*) {
  auto held = fs_.Lock(path);
  if (!held.ok()) return ToRocks(held.status());
  *lock = new Lock(*std::move(held));  // RocksDB's interface: owned through UnlockFile
  return IOStatus::OK();
}

IOStatus EnvAdapter::UnlockFile(rocksdb::FileLock* lock, const IOOptions&, IODebugContext*) {
  delete lock;
  return IOStatus::OK();
}

}  // namespace kdb::rocks
