#include "pkg/snapshot/directory_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"
#include "pkg/snapshot/source.h"

namespace kdb::snapshot {
namespace {

constexpr char kQuarantineName[] = "quarantine";
constexpr size_t kDiskBlockBytes = 4096;

// RocksDB's LOG files are text for people.
bool IsListed(std::string_view folder, std::string_view name) {
  auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_'; };
  if (name.empty() || name.front() == '.' || !std::ranges::all_of(name, is_plain)) return false;
  if (folder == "log") return name.ends_with(".wal") || name == "end";
  return folder == "state" && !name.starts_with("LOG") && name != "LOCK";
}

absl::Status AddIfPresent(FileSystem& fs, const std::string& path, const std::string& name,
                          Manifest& listing) {
  const absl::StatusOr<uint64_t> bytes = fs.FileSize(path);
  if (!bytes.ok()) return absl::IsNotFound(bytes.status()) ? absl::OkStatus() : bytes.status();
  raftpb::SnapshotFile& file = *listing.add_files();
  file.set_name(name);
  file.set_bytes(*bytes);
  return absl::OkStatus();
}

absl::Status ReadAroundBadBlocks(const File& file, uint64_t offset, std::string& content) {
  absl::Status read = file.ReadAt(offset, content.size(), content.data()).status();
  if (!absl::IsDataLoss(read)) return read;
  for (size_t at = 0; at < content.size(); at += kDiskBlockBytes) {
    const size_t bytes = std::min(kDiskBlockBytes, content.size() - at);
    read = file.ReadAt(offset + at, bytes, content.data() + at).status();
    if (!absl::IsDataLoss(read)) KDB_RETURN_IF_ERROR(read);
    if (!read.ok()) std::fill_n(content.data() + at, bytes, '\0');
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Manifest> ListDirectory(FileSystem& fs, const std::string& dir) {
  Manifest listing;
  KDB_RETURN_IF_ERROR(AddIfPresent(fs, dir + "/" + kQuarantineName, kQuarantineName, listing));
  for (const std::string_view folder : {"log", "state"}) {
    const auto names = fs.List(fmt::format("{}/{}", dir, folder));
    if (absl::IsNotFound(names.status())) continue;
    KDB_RETURN_IF_ERROR(names.status());
    for (const std::string& name : *names) {
      if (!IsListed(folder, name)) continue;
      KDB_RETURN_IF_ERROR(AddIfPresent(fs, fmt::format("{}/{}/{}", dir, folder, name),
                                       fmt::format("{}.{}", folder, name), listing));
    }
  }
  listing.set_id(fmt::format("directory-{:08x}", ExtendCrc32c(0, listing.SerializeAsString())));
  return listing;
}

absl::StatusOr<std::string> PathOfListed(const std::string& name) {
  if (name == kQuarantineName) return name;
  const size_t dot = name.find('.');
  if (dot != std::string::npos && IsListed(name.substr(0, dot), name.substr(dot + 1))) {
    return fmt::format("{}/{}", name.substr(0, dot), name.substr(dot + 1));
  }
  return absl::InvalidArgumentError(
      fmt::format("'{}' is not a file of a data directory", absl::CHexEscape(name)));
}

absl::StatusOr<std::string> ReadListed(FileSystem& fs, const std::string& dir,
                                       const Manifest& listing, const raftpb::SnapshotPart& part) {
  if (part.id() != listing.id()) return absl::NotFoundError("the directory's files have changed");
  if (part.file() >= static_cast<uint32_t>(listing.files_size()) ||
      part.bytes() > Source::kMaxPartBytes) {
    return absl::InvalidArgumentError("the directory has no such part");
  }
  const raftpb::SnapshotFile& listed = listing.files(static_cast<int>(part.file()));
  KDB_ASSIGN_OR_RETURN(const std::string path, PathOfListed(listed.name()));
  KDB_ASSIGN_OR_RETURN(const auto file, fs.Open(dir + "/" + path, OpenMode::kReadOnly));
  const uint64_t left = listed.bytes() - std::min(part.offset(), listed.bytes());
  std::string content(std::min<uint64_t>(part.bytes(), left), '\0');
  KDB_RETURN_IF_ERROR(ReadAroundBadBlocks(*file, part.offset(), content));
  return content;
}

}  // namespace kdb::snapshot
