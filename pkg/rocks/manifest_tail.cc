#include "pkg/rocks/manifest_tail.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>

#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"

namespace kdb::rocks {
namespace {

// RocksDB's log format: records in fragments, none of which crosses the end of a block. Each is a
// masked CRC-32C of what follows the length (4 bytes), the payload's length (2), a type (1), and
// the payload. A block's last bytes are zeros where no header fits.
constexpr size_t kBlock = 32 << 10;
constexpr size_t kHeader = 7;
constexpr uint8_t kFull = 1, kLast = 4;
// What a disk writes as a whole.
constexpr size_t kSector = 512;

constexpr size_t RoundUp(size_t v, size_t unit) { return (v + unit - 1) / unit * unit; }

constexpr uint32_t Mask(uint32_t crc) { return ((crc >> 15) | (crc << 17)) + 0xa282ead8; }

// Where the fragment at `at` ends, by its header. The header is there.
size_t EndOf(std::string_view log, size_t at) {
  return at + kHeader + LoadLittle<uint16_t>(log.data() + at + 4);
}

bool IsWhole(std::string_view log, size_t at) {
  const size_t block_end = std::min(log.size(), at / kBlock * kBlock + kBlock);
  if (at + kHeader > block_end) return false;
  const auto type = static_cast<uint8_t>(log[at + 6]);
  if (type < kFull || type > kLast || EndOf(log, at) > block_end) return false;
  const std::string_view covered = log.substr(at + 6, EndOf(log, at) - at - 6);
  return LoadLittle<uint32_t>(log.data() + at) == Mask(Crc32c(covered));
}

// Whether nothing but the length is wrong in the header at `at`: it is in no checksum.
bool IsWholeByAnotherLength(std::string_view log, size_t at) {
  const uint32_t stored = LoadLittle<uint32_t>(log.data() + at);
  uint32_t crc = Crc32c(log.substr(at + 6, 1));
  for (size_t end = at + kHeader; end < std::min(log.size(), RoundUp(at + 1, kBlock)); ++end) {
    if (Mask(crc) == stored) return true;
    crc = ExtendCrc32c(crc, log.substr(end, 1));
  }
  return Mask(crc) == stored;
}

struct Walked {
  size_t records = 0;    // where the last whole record ends
  size_t fragments = 0;  // where the first fragment begins that is not whole
};

Walked Walk(std::string_view log) {
  Walked walked;
  size_t at = 0;
  for (; at < log.size(); at = EndOf(log, at)) {
    if (kBlock - at % kBlock < kHeader) at = RoundUp(at, kBlock);
    if (!IsWhole(log, at)) break;
    const auto type = static_cast<uint8_t>(log[at + 6]);
    if (type == kFull || type == kLast) walked.records = EndOf(log, at);
  }
  walked.fragments = std::min(at, log.size());
  return walked;
}

// Whether the fragment at `bad` was being written: zeros, which begin at `zeros`, are in place of
// its end. Else it is damaged, and was whole once.
bool IsTorn(std::string_view log, size_t bad, size_t zeros) {
  const size_t torn_at = RoundUp(zeros, kSector);
  if (torn_at >= log.size()) return false;
  if (torn_at < bad + kHeader) return true;
  if (torn_at >= EndOf(log, bad) || IsWholeByAnotherLength(log, bad)) return false;
  for (size_t at = bad + 1; at < zeros; ++at) {
    if (IsWhole(log, at)) return false;
  }
  return true;
}

absl::StatusOr<bool> EndsInZero(FileSystem& fs, const std::string& path) {
  KDB_ASSIGN_OR_RETURN(std::unique_ptr<File> file, fs.Open(path, OpenMode::kReadOnly));
  KDB_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  char last = 1;
  if (size > 0) KDB_RETURN_IF_ERROR(file->ReadAt(size - 1, 1, &last).status());
  return last == 0;
}

}  // namespace

size_t WithoutTornTail(std::string_view manifest) {
  const Walked walked = Walk(manifest);
  const size_t bad = walked.fragments;
  // CURRENT names a MANIFEST only when its first records are durable.
  if (bad == manifest.size() || walked.records == 0) return manifest.size();
  const size_t zeros = std::max(manifest.find_last_not_of('\0') + 1, bad);
  if (zeros == bad) return walked.records;
  return IsTorn(manifest, bad, zeros) ? walked.records : manifest.size();
}

absl::StatusOr<std::optional<std::string>> ManifestOf(FileSystem& fs, const std::string& dir) {
  absl::StatusOr<std::string> current = ReadFile(fs, dir + "/CURRENT");
  if (absl::IsNotFound(current.status())) return std::nullopt;
  KDB_RETURN_IF_ERROR(current.status());
  if (!current->starts_with("MANIFEST-") || !current->ends_with('\n')) return std::nullopt;
  current->pop_back();
  if (current->find('/') != std::string::npos) return std::nullopt;
  std::string path = fmt::format("{}/{}", dir, *current);
  KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(path));
  return exists ? std::optional(std::move(path)) : std::nullopt;
}

absl::Status CutTornManifest(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const std::optional<std::string> path, ManifestOf(fs, dir));
  if (!path) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const bool suspect, EndsInZero(fs, *path));
  if (!suspect) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const std::unique_ptr<FileLock> lock, fs.Lock(dir + "/LOCK"));
  KDB_ASSIGN_OR_RETURN(const std::string manifest, ReadFile(fs, *path));
  const size_t size = WithoutTornTail(manifest);
  if (size == manifest.size()) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(std::unique_ptr<File> file, fs.Open(*path, OpenMode::kReadWrite));
  KDB_RETURN_IF_ERROR(file->Truncate(size));
  return file->Sync();
}

}  // namespace kdb::rocks
