#include "pkg/migrate/follow/scan/dump_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/migrate/follow/spool.h"
#include "pkg/rdb/format.h"
#include "pkg/rdb/opcode.h"
#include "pkg/rdb/output.h"

namespace kdb::migrate::follow {
namespace {

constexpr size_t kPayloadFooterBytes = sizeof(uint16_t) + sizeof(uint64_t);
constexpr size_t kDumpBufferBytes = 256 << 10;

std::string HeaderOfVersion(uint16_t version) {
  return version >= rdb::kFirstValkeyVersion ? fmt::format("VALKEY{:03}", version % 1000)
                                             : fmt::format("REDIS{:04}", version);
}

}  // namespace

DumpFile::DumpFile(File& file, uint8_t database) : file_(file), buffer_(HeaderOfVersion(10)) {
  AppendLittle(buffer_, rdb::Opcode::kDatabase);
  rdb::AppendLength(buffer_, database);
}

void DumpFile::BeginKey(std::string_view key, std::optional<int64_t> expire_ms) {
  key_ = key;
  expire_ms_ = expire_ms;
  is_at_type_ = true;
}

// A payload has a type, a value and a footer. A file has the key between the type and the value.
absl::Status DumpFile::Append(std::string_view piece, size_t rest) {
  if (!piece.empty() && std::exchange(is_at_type_, false)) {
    if (expire_ms_) {
      AppendLittle(buffer_, rdb::Opcode::kExpiryMillis);
      AppendLittle(buffer_, *expire_ms_);
    }
    buffer_ += piece[0];
    piece.remove_prefix(1);
    rdb::AppendString(buffer_, key_);
    footer_.clear();
  }
  const size_t of_footer = kPayloadFooterBytes - std::min(rest, kPayloadFooterBytes);
  const size_t of_value = piece.size() - std::min(of_footer, piece.size());
  buffer_ += piece.substr(0, of_value);
  footer_ += piece.substr(of_value);
  return buffer_.size() < kDumpBufferBytes ? absl::OkStatus() : Flush();
}

absl::Status DumpFile::Flush() {
  KDB_RETURN_IF_ERROR(ScratchError(file_.WriteAt(written_, buffer_)));
  written_ += buffer_.size();
  buffer_.clear();
  return absl::OkStatus();
}

absl::Status DumpFile::Finish() {
  AppendLittle(buffer_, rdb::Opcode::kEnd);
  AppendLittle(buffer_, uint64_t{0});
  KDB_RETURN_IF_ERROR(Flush());
  if (footer_.size() != kPayloadFooterBytes) return absl::OkStatus();
  return ScratchError(file_.WriteAt(0, HeaderOfVersion(LoadLittle<uint16_t>(footer_.data()))));
}

}  // namespace kdb::migrate::follow
