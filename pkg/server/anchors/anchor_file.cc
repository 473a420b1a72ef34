#include "pkg/server/anchors/anchor_file.h"

#include <fmt/format.h>

#include <optional>

#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/siphash.h"
#include "pkg/base/status.h"
#include "pkg/env/sealed_file.h"

namespace kdb::server {
namespace {

constexpr uint8_t kAnchorVersion = 1;
constexpr size_t kMaxProcFileBytes = 256;

// ReadFile relies on a file's size, which is 0 in procfs.
absl::StatusOr<std::string> ReadProcFile(FileSystem& fs, const std::string& path) {
  KDB_ASSIGN_OR_RETURN(const std::unique_ptr<File> file, fs.Open(path, OpenMode::kReadOnly));
  std::string text(kMaxProcFileBytes, '\0');
  KDB_ASSIGN_OR_RETURN(const size_t bytes, file->ReadAt(0, text.size(), text.data()));
  text.resize(bytes);
  return text;
}

}  // namespace

absl::StatusOr<Anchor> AnchorFile::Read() const {
  const absl::StatusOr<std::string> body = ReadSealed(fs_, path_, kAnchorVersion);
  if (absl::IsNotFound(body.status())) return Anchor();
  KDB_RETURN_IF_ERROR(body.status());
  const std::optional<Anchor> anchor = Anchor::Decode(*body);
  if (!anchor) return absl::DataLossError(fmt::format("{}: not a valid anchor", path_));
  return *anchor;
}

// Each failover loses a little log time. So an anchor of an earlier term runs ahead of log time,
// and must not come back after a power failure. An earlier anchor of the same term does no harm.
absl::Status AnchorFile::Write(const Anchor& anchor) {
  const std::string body = anchor.Encode();
  std::unique_ptr<File> file = std::move(file_);
  if (file == nullptr || anchor.term() != durable_term_) {
    file.reset();
    KDB_RETURN_IF_ERROR(WriteSealed(fs_, path_, kAnchorVersion, body));
    KDB_ASSIGN_OR_RETURN(file_, fs_.Open(path_, OpenMode::kReadWrite));
    durable_term_ = anchor.term();
    return absl::OkStatus();
  }
  std::string after_version;
  AppendLittle(after_version, Crc32c(body));
  KDB_RETURN_IF_ERROR(file->WriteAt(sizeof(kAnchorVersion), after_version.append(body)));
  file_ = std::move(file);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ReadBootId(FileSystem& fs, const std::string& proc) {
  const std::string path = proc + "/sys/kernel/random/boot_id";
  KDB_ASSIGN_OR_RETURN(const std::string boot, ReadProcFile(fs, path));
  if (boot.empty()) return absl::NotFoundError(fmt::format("{} is empty", path));
  // A kernel without time namespaces lacks this file.
  const absl::StatusOr<std::string> offsets = ReadProcFile(fs, proc + "/self/timens_offsets");
  if (!absl::IsNotFound(offsets.status())) KDB_RETURN_IF_ERROR(offsets.status());
  return SipHash24({}, boot + offsets.value_or(""));
}

}  // namespace kdb::server
