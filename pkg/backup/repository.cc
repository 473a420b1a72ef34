#include "pkg/backup/repository.h"

#include <fmt/format.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include "pkg/backup/envelope.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr std::string_view kMarksFolder = "marks";
constexpr std::string_view kStaleMarksFolder = "stale-marks";
constexpr std::string_view kUntimedMarksFolder = "untimed-marks";

std::string Sha256Hex(std::string_view bytes) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data());
  return fmt::format("{:02x}", fmt::join(digest, ""));
}

// Parses a name that is N decimal numbers, with one character between each two.
template <typename Number, size_t N>
std::optional<std::array<Number, N>> NumbersOf(std::string_view name) {
  std::array<Number, N> numbers{};
  for (size_t i = 0; i < N; ++i) {
    const auto [rest, error] = std::from_chars(name.begin(), name.end(), numbers[i]);
    if (error != std::errc() || (rest == name.end()) != (i + 1 == N)) return std::nullopt;
    if (i + 1 < N) name = {rest + 1, name.end()};
  }
  return numbers;
}

// The first timeline has no number in names.
std::string TimelineSuffix(uint64_t timeline) {
  return timeline == 0 ? "" : fmt::format("-{}", timeline);
}

template <typename Number>
std::optional<std::array<Number, 4>> NumbersAndTimelineOf(const std::string& name) {
  const auto numbers = NumbersOf<Number, 4>(name);
  if (!numbers) return NumbersOf<Number, 4>(name + "-0");
  return (*numbers)[3] > 0 ? numbers : std::nullopt;
}

}  // namespace

bool Repository::IsBackupId(std::string_view name) {
  return name.find_first_not_of("0123456789abcdef-") == std::string_view::npos;
}

std::string Repository::BackupName(std::string_view id) {
  return fmt::format("{}/{}", kBackups, id);
}

std::string Repository::ExpiredName(std::string_view id) {
  return fmt::format("{}/{}", kExpired, id);
}

std::string Repository::UsersName(int64_t time_ms) { return fmt::format("users/{}", time_ms); }

std::string Repository::NameOf(const backuppb::Piece& piece) {
  return fmt::format("{}/{}/{}", kPieces, piece.backup(), piece.sha256());
}

std::string Repository::NameOf(uint64_t gid, const LogSpan& span) {
  return fmt::format("log/{}/{}-{}{}", gid, span.first, span.last, TimelineSuffix(span.timeline));
}

std::string Repository::NameOf(const MarkSpan& span) {
  const std::string_view whole = span.untimed ? kUntimedMarksFolder : kMarksFolder;
  return fmt::format("{}/{}-{}-{}{}", span.stale ? kStaleMarksFolder : whole, span.first_ms,
                     span.last_ms, span.chain_ms, TimelineSuffix(span.timeline));
}

absl::Status Repository::Put(const std::string& name, std::string_view bytes) {
  KDB_RETURN_IF_ERROR(store_.Put(Path(name), bytes));
  uploaded_ += bytes.size();
  return absl::OkStatus();
}

absl::Status Repository::Write(const std::string& name,
                               const google::protobuf::MessageLite& message) {
  if (message.ByteSizeLong() > kMaxObjectBytes) {
    return absl::ResourceExhaustedError(
        fmt::format("{} would be larger than {} MiB", Path(name), kMaxObjectBytes >> 20));
  }
  return Put(name, Wrap(message));
}

absl::Status Repository::Read(const std::string& name, google::protobuf::MessageLite* message) {
  KDB_ASSIGN_OR_RETURN(const std::string bytes, store_.Get(Path(name), kMaxObjectBytes));
  const absl::Status status = Unwrap(bytes, message);
  return status.ok() ? status : WithContext(Path(name), status);
}

absl::StatusOr<backuppb::Piece> Repository::WritePiece(const std::string& backup,
                                                       std::string_view content) {
  backuppb::Piece piece;
  piece.set_backup(backup);
  piece.set_sha256(Sha256Hex(content));
  piece.set_bytes(content.size());
  KDB_RETURN_IF_ERROR(Put(NameOf(piece), content));
  return piece;
}

absl::StatusOr<std::string> Repository::ReadPiece(const backuppb::Piece& piece) {
  const std::string path = Path(NameOf(piece));
  KDB_ASSIGN_OR_RETURN(std::string content, store_.Get(path, kMaxObjectBytes));
  if (Sha256Hex(content) == piece.sha256()) return content;
  return absl::DataLossError(fmt::format("{} is damaged: its SHA-256 is not its name", path));
}

absl::Status Repository::List(std::string_view folder, store::Store::Visitor visit) {
  const std::string path = Path(folder);
  return store_.List(path, [&](const store::Object& object) {
    return visit({object.name.substr(path.size() + 1), object.bytes, object.modified_ms});
  });
}

absl::StatusOr<std::map<std::string, uint64_t>> Repository::ListPieces() {
  std::map<std::string, uint64_t> sizes;
  KDB_RETURN_IF_ERROR(List(kPieces, [&](const store::Object& object) {
    sizes[fmt::format("{}/{}", kPieces, object.name)] = object.bytes;
    return absl::OkStatus();
  }));
  return sizes;
}

absl::StatusOr<std::vector<std::string>> Repository::ListBackups() {
  std::vector<std::string> ids;
  KDB_RETURN_IF_ERROR(List(kBackups, [&](const store::Object& object) {
    if (IsBackupId(object.name)) ids.push_back(object.name);
    return absl::OkStatus();
  }));
  std::ranges::sort(ids);
  return ids;
}

absl::StatusOr<std::map<uint64_t, std::vector<LogSpan>>> Repository::ListLog() {
  std::map<uint64_t, std::vector<LogSpan>> logs;
  KDB_RETURN_IF_ERROR(List("log", [&](const store::Object& object) {
    if (const auto n = NumbersAndTimelineOf<uint64_t>(object.name)) {
      logs[(*n)[0]].push_back({(*n)[1], (*n)[2], object.modified_ms, (*n)[3]});
    }
    return absl::OkStatus();
  }));
  auto order = [](const LogSpan& span) { return std::pair(span.timeline, span.first); };
  for (auto& [gid, spans] : logs) std::ranges::sort(spans, {}, order);
  return logs;
}

absl::StatusOr<std::vector<MarkSpan>> Repository::ListMarks() {
  std::vector<MarkSpan> spans;
  for (const std::string_view folder : {kMarksFolder, kStaleMarksFolder, kUntimedMarksFolder}) {
    KDB_RETURN_IF_ERROR(List(folder, [&](const store::Object& object) {
      if (const auto n = NumbersAndTimelineOf<int64_t>(object.name)) {
        spans.push_back({(*n)[0], (*n)[1], (*n)[2], folder == kStaleMarksFolder,
                         folder == kUntimedMarksFolder, static_cast<uint64_t>((*n)[3])});
      }
      return absl::OkStatus();
    }));
  }
  std::ranges::sort(spans, {}, &MarkSpan::first_ms);
  return spans;
}

absl::StatusOr<std::vector<int64_t>> Repository::ListUsers() {
  std::vector<int64_t> times;
  KDB_RETURN_IF_ERROR(List("users", [&](const store::Object& object) {
    if (const auto n = NumbersOf<int64_t, 1>(object.name)) times.push_back((*n)[0]);
    return absl::OkStatus();
  }));
  std::ranges::sort(times);
  return times;
}

absl::StatusOr<std::vector<std::string>> ListClusters(store::Store& store) {
  KDB_ASSIGN_OR_RETURN(std::vector<std::string> folders, store.Folders());
  std::erase_if(folders, [](const std::string& name) {
    return name.size() != 36 || name.find_first_not_of("0123456789abcdef-") != std::string::npos;
  });
  return folders;
}

}  // namespace kdb::backup
