#include "pkg/wal/end_file.h"

#include <string_view>
#include <tuple>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"
#include "pkg/wal/format.h"

namespace kdb::wal {
namespace {

constexpr uint32_t kEndVersion = 1;
constexpr size_t kEndBodyBytes = 44;

// A whole block, so that the kernel need not read it first.
std::string EncodeEnd(const DurableEnd& end) {
  std::string out;
  AppendLittle(out, kEndVersion);
  for (uint64_t field : {end.segment, end.incarnation, end.offset, end.last_index, end.term}) {
    AppendLittle(out, field);
  }
  AppendLittle<uint32_t>(out, Crc32c(out));
  out.resize(kBlock);
  return out;
}

std::optional<DurableEnd> DecodeEnd(std::string_view bytes) {
  ByteReader in(bytes);
  const auto version = in.Little<uint32_t>();
  DurableEnd end;
  for (uint64_t* field :
       {&end.segment, &end.incarnation, &end.offset, &end.last_index, &end.term}) {
    *field = in.Little<uint64_t>();
  }
  const auto crc = in.Little<uint32_t>();
  if (!in.ok() || crc != Crc32c(bytes.substr(0, kEndBodyBytes))) return std::nullopt;
  if (version != kEndVersion) return std::nullopt;
  return end;
}

}  // namespace

EndFile::EndFile(FileSystem& fs, std::string dir)
    : fs_(fs), dir_(std::move(dir)), path_(dir_ + "/end") {}

absl::StatusOr<std::optional<DurableEnd>> EndFile::Read() const {
  std::optional<DurableEnd> newest;
  const absl::StatusOr<std::unique_ptr<File>> file = fs_.Open(path_, OpenMode::kReadOnly);
  if (absl::IsNotFound(file.status())) return newest;
  KDB_RETURN_IF_ERROR(file.status());
  for (const uint64_t at : {uint64_t{0}, kBlock}) {
    std::string bytes(kBlock, '\0');
    const absl::Status read = (*file)->ReadAt(at, bytes.size(), bytes.data()).status();
    if (absl::IsDataLoss(read)) continue;  // a bad sector counts as a torn copy
    KDB_RETURN_IF_ERROR(read);
    const std::optional<DurableEnd> copy = DecodeEnd(bytes);
    if (!copy) continue;
    if (!newest ||
        std::tie(copy->segment, copy->offset) > std::tie(newest->segment, newest->offset)) {
      newest = copy;
    }
  }
  return newest;
}

absl::Status EndFile::WriteFirst(const std::string& copy) {
  KDB_ASSIGN_OR_RETURN(const bool exists, fs_.Exists(path_));
  KDB_ASSIGN_OR_RETURN(std::unique_ptr<File> file,
                       fs_.Open(path_, exists ? OpenMode::kReadWrite : OpenMode::kCreateNew));
  KDB_RETURN_IF_ERROR(file->WriteAt(0, copy + copy));
  KDB_RETURN_IF_ERROR(file->DataSync());
  KDB_RETURN_IF_ERROR(fs_.SyncDir(dir_));
  file_ = std::move(file);
  return absl::OkStatus();
}

// The copies take turns, so a torn write leaves the one before.
absl::Status EndFile::Write(const DurableEnd& end) {
  if (end == written_) return absl::OkStatus();
  const std::string copy = EncodeEnd(end);
  if (file_ == nullptr) {
    KDB_RETURN_IF_ERROR(WriteFirst(copy));
  } else {
    KDB_RETURN_IF_ERROR(file_->WriteAt(next_copy_, copy));
    KDB_RETURN_IF_ERROR(file_->DataSync());
    next_copy_ = kBlock - next_copy_;
  }
  written_ = end;
  return absl::OkStatus();
}

}  // namespace kdb::wal
