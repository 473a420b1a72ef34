#include "pkg/migrate/follow/spool.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {
namespace {

constexpr uint64_t kSpoolFiles = 32;
constexpr uint64_t kTakenBytes = 256 << 10;

}  // namespace

absl::Status ScratchError(const absl::Status& cause) {
  if (cause.ok()) return cause;
  return absl::ResourceExhaustedError(fmt::format(
      "cannot keep the snapshot and the spool: {}; give --scratch a directory with room for them",
      MessageOf(cause)));
}

Spool::Spool(Runtime& runtime, uint64_t max_bytes)
    : runtime_(runtime), max_bytes_(max_bytes), file_bytes_(max_bytes / kSpoolFiles + 1) {}

absl::Status Spool::Append(std::string_view bytes) {
  if (appended_ - taken_ + bytes.size() <= max_bytes_) return ScratchError(Store(bytes));
  return absl::ResourceExhaustedError(
      fmt::format("the spool is full: over {} bytes of writes wait for the target; raise "
                  "--max-spool, or choose a time with fewer writes",
                  max_bytes_));
}

absl::Status Spool::Store(std::string_view bytes) {
  while (!bytes.empty()) {
    const uint64_t at = appended_ % file_bytes_;
    if (at == 0) {
      KDB_ASSIGN_OR_RETURN(std::unique_ptr<File> file, runtime_.NewFile());
      last_ = file.get();
      MutexLock lock(mutex_);
      files_.push_back(std::move(file));
    }
    const std::string_view piece = bytes.substr(0, file_bytes_ - at);
    KDB_RETURN_IF_ERROR(runtime_.CheckRoom(piece.size()));
    KDB_RETURN_IF_ERROR(last_->WriteAt(at, piece));
    appended_ += piece.size();
    bytes.remove_prefix(piece.size());
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Spool::Take(std::string& out) {
  const uint64_t at = taken_ % file_bytes_;
  const uint64_t bytes = std::min({appended_ - taken_, file_bytes_ - at, kTakenBytes});
  if (bytes == 0) return false;
  const File* first = nullptr;
  std::unique_ptr<File> finished;
  {
    MutexLock lock(mutex_);
    first = files_.front().get();
    if (at + bytes == file_bytes_) {
      finished = std::move(files_.front());
      files_.pop_front();
    }
  }
  out.resize(out.size() + bytes);
  const absl::StatusOr<size_t> read = first->ReadAt(at, bytes, out.data() + out.size() - bytes);
  if (!read.ok()) return ScratchError(read.status());
  if (*read != bytes) return ScratchError(absl::DataLossError("a file has become shorter"));
  taken_ += bytes;
  return true;
}

}  // namespace kdb::migrate::follow
