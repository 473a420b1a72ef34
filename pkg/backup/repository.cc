#include "pkg/backup/repository.h"

#include <fmt/format.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include "pkg/backup/envelope.h"
#include "pkg/backup/requests.h"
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

// Parses a name that is N decimal numbers, with `separators` between them. Other spellings are
// refused, because objects are fetched by the names that their numbers give.
template <typename Number, size_t N>
std::optional<std::array<Number, N>> NumbersOf(std::string_view name,
                                               std::string_view separators = "") {
  std::array<Number, N> numbers{};
  for (size_t i = 0; i < N; ++i) {
    const auto [rest, error] = std::from_chars(name.begin(), name.end(), numbers[i]);
    if (error != std::errc() || (rest == name.end()) != (i + 1 == N)) return std::nullopt;
    if (std::string_view(name.begin(), rest) != std::to_string(numbers[i])) return std::nullopt;
    if (i + 1 == N) break;
    if (*rest != separators[i]) return std::nullopt;
    name = {rest + 1, name.end()};
  }
  return numbers;
}

// The first timeline has no number in names.
std::string TimelineSuffix(uint64_t timeline) {
  return timeline == 0 ? "" : fmt::format("-{}", timeline);
}

template <typename Number>
std::optional<std::array<Number, 4>> NumbersAndTimelineOf(const std::string& name,
                                                          std::string_view separators) {
  const auto numbers = NumbersOf<Number, 4>(name, separators);
  if (!numbers) return NumbersOf<Number, 4>(name + "-0", separators);
  return (*numbers)[3] > 0 ? numbers : std::nullopt;
}

// Takes GID/FIRST-LAST-TIMELINE.
LogSpan LogSpanOf(const std::array<uint64_t, 4>& numbers, const store::Object& object) {
  return {numbers[1], numbers[2], object.modified_ms, numbers[3], object.bytes};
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

absl::Status Repository::CheckRunning() const {
  return cancelled_ ? absl::CancelledError("stopping") : absl::OkStatus();
}

absl::Status Repository::Put(const std::string& name, std::string_view bytes) {
  KDB_RETURN_IF_ERROR(CheckRunning());
  const absl::Status put = store_.Put(Path(name), bytes);
  // A bucket with a retention period refuses to replace an object, as when an answer was lost or
  // two files are equal. An old expired copy does not count: its time protects the pieces.
  if (absl::IsPermissionDenied(put) && !name.starts_with(kExpired)) {
    const absl::StatusOr<std::string> there = store_.Get(Path(name), bytes.size());
    if (there.ok() && *there == bytes) return absl::OkStatus();
  }
  KDB_RETURN_IF_ERROR(put);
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
  KDB_ASSIGN_OR_RETURN(const std::string bytes, Fetch(name));
  return Decode(name, bytes, message);
}

absl::StatusOr<std::string> Repository::Fetch(const std::string& name) {
  KDB_RETURN_IF_ERROR(CheckRunning());
  return store_.Get(Path(name), kMaxObjectBytes);
}

absl::Status Repository::Delete(const std::string& name) {
  KDB_RETURN_IF_ERROR(CheckRunning());
  return store_.Delete(Path(name));
}

absl::Status Repository::Decode(const std::string& name, std::string_view bytes,
                                google::protobuf::MessageLite* message) const {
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
  KDB_ASSIGN_OR_RETURN(std::string content, Fetch(NameOf(piece)));
  if (Sha256Hex(content) == piece.sha256()) return content;
  return absl::DataLossError(
      fmt::format("{} is damaged: its SHA-256 does not match its name", path));
}

absl::Status Repository::List(std::string_view folder, store::Store::Visitor visit,
                              const store::Selection& selection) {
  const std::string path = Path(folder);
  KDB_RETURN_IF_ERROR(CheckRunning());
  return store_.ListSome(path, selection, [&](const store::Object& object) {
    KDB_RETURN_IF_ERROR(CheckRunning());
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
    if (const auto n = NumbersAndTimelineOf<uint64_t>(object.name, "/--")) {
      logs[(*n)[0]].push_back(LogSpanOf(*n, object));
    }
    return absl::OkStatus();
  }));
  auto order = [](const LogSpan& span) { return std::pair(span.timeline, span.first); };
  for (auto& [gid, spans] : logs) std::ranges::sort(spans, {}, order);
  return logs;
}

// Numbers in names have no leading zeros, so the store cannot list a range of them. It can list
// those that have the same first digits.
absl::Status Repository::ListLogAt(uint64_t gid, uint64_t timeline, uint64_t digits, uint64_t step,
                                   std::vector<LogSpan>& spans) {
  auto take = [&](const store::Object& object) {
    const auto n = NumbersAndTimelineOf<uint64_t>(fmt::format("{}/{}", gid, object.name), "/--");
    if (n && (*n)[3] == timeline && (digits == 0 || (*n)[1] / step == digits))
      spans.push_back(LogSpanOf(*n, object));
    return absl::OkStatus();
  };
  const std::string prefix = digits == 0 ? "" : std::to_string(digits);
  KDB_RETURN_IF_ERROR(List(fmt::format("log/{}", gid), take, {.prefix = prefix}));
  std::ranges::sort(spans, {}, &LogSpan::first);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<LogSpan>> Repository::ListLogNear(uint64_t gid, uint64_t timeline,
                                                             uint64_t index) {
  std::vector<LogSpan> spans;
  for (uint64_t digits = index / 1000, step = 1000; digits >= 2; digits /= 100, step *= 100) {
    for (uint64_t near = digits - 1; near <= digits + 1; ++near)
      KDB_RETURN_IF_ERROR(ListLogAt(gid, timeline, near, step, spans));
    if (!spans.empty() && spans[0].first <= index) return spans;
    spans.clear();
  }
  KDB_RETURN_IF_ERROR(ListLogAt(gid, timeline, 0, 1, spans));
  return spans;
}

absl::StatusOr<std::vector<LogSpan>> Repository::ListLogFrom(uint64_t gid, uint64_t timeline,
                                                             uint64_t first, uint64_t known) {
  constexpr uint64_t kMostSteps = 5;
  uint64_t step = 1000;
  while ((std::max(known, first) - first) / kMostSteps > step) step *= 10;
  std::vector<LogSpan> spans;
  if (first < step) {
    KDB_RETURN_IF_ERROR(ListLogAt(gid, timeline, 0, step, spans));
    return spans;
  }
  // The segment with `first` may begin before the steps that follow.
  KDB_ASSIGN_OR_RETURN(spans, ListLogNear(gid, timeline, first));
  std::erase_if(spans, [&](const LogSpan& span) {
    return span.last < first || span.first / step >= first / step;
  });
  for (uint64_t digits = first / step;; ++digits) {
    KDB_RETURN_IF_ERROR(ListLogAt(gid, timeline, digits, step, spans));
    uint64_t next = 0;
    for (const LogSpan& span : spans) next = std::max(next, span.last + 1);
    if (digits >= std::max(known, next) / step) return spans;
    if (digits >= known / step) digits = next / step - 1;  // past a long segment
  }
}

absl::StatusOr<bool> Repository::HasLog() {
  const absl::Status listed =
      List("log", [](const store::Object&) { return absl::AlreadyExistsError("one is enough"); });
  if (absl::IsAlreadyExists(listed)) return true;
  KDB_RETURN_IF_ERROR(listed);
  return false;
}

absl::StatusOr<std::vector<MarkSpan>> Repository::ListMarksIn(std::string_view folder,
                                                              int64_t since_ms) {
  std::vector<MarkSpan> spans;
  auto take = [&](const store::Object& object) {
    if (const auto n = NumbersAndTimelineOf<int64_t>(object.name, "---")) {
      spans.push_back({(*n)[0], (*n)[1], (*n)[2], folder == kStaleMarksFolder,
                       folder == kUntimedMarksFolder, static_cast<uint64_t>((*n)[3])});
    }
    return absl::OkStatus();
  };
  // Times from 2001 to 2286 have 13 digits, so their names are in their order.
  constexpr int64_t kFirstOf13Digits = 1'000'000'000'000;
  const std::string after = since_ms < kFirstOf13Digits ? "" : std::to_string(since_ms);
  KDB_RETURN_IF_ERROR(List(folder, take, {.after = after}));
  return spans;
}

absl::StatusOr<std::vector<MarkSpan>> Repository::ListMarks(int64_t since_ms) {
  Requests<absl::StatusOr<std::vector<MarkSpan>>> listings(width());
  for (const std::string_view folder : {kMarksFolder, kStaleMarksFolder, kUntimedMarksFolder}) {
    listings.Add(0, [this, folder, since_ms] { return ListMarksIn(folder, since_ms); });
  }
  std::vector<MarkSpan> spans;
  while (!listings.empty()) {
    KDB_ASSIGN_OR_RETURN(const std::vector<MarkSpan> some, listings.Next());
    spans.insert(spans.end(), some.begin(), some.end());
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
