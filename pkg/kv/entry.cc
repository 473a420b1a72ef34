#include "pkg/kv/entry.h"

#include <fmt/format.h>

#include "pkg/base/coding.h"

namespace kdb::kv {
namespace {

constexpr uint8_t kEntryVersion = 1;
constexpr size_t kHeadBytes = 1 + 1 + 8;

absl::Status Malformed(std::string_view what) {
  return absl::InvalidArgumentError(fmt::format("entry: {} is malformed", what));
}

absl::Status Newer(std::string_view what, uint8_t value) {
  return absl::UnimplementedError(
      fmt::format("{} {} of log entries is not supported", what, value));
}

}  // namespace

std::string EncodeEntry(EntryKind kind, int64_t leader_time_ms, std::string_view body,
                        std::string_view rest) {
  std::string out;
  out.reserve(kHeadBytes + body.size() + rest.size());
  AppendLittle(out, kEntryVersion);
  AppendLittle(out, static_cast<uint8_t>(kind));
  AppendLittle(out, leader_time_ms);
  out.append(body).append(rest);
  return out;
}

absl::StatusOr<DecodedEntry> DecodeEntry(std::string_view bytes) {
  ByteReader in(bytes);
  auto version = in.Little<uint8_t>();
  // What follows the version is its own business.
  if (version > kEntryVersion) return Newer("version", version);
  auto kind = in.Little<uint8_t>();
  auto time = in.Little<int64_t>();
  if (!in.ok() || version == 0 || kind == 0) return Malformed("the head");
  if (kind > static_cast<uint8_t>(kLastEntryKind)) return Newer("kind", kind);
  return DecodedEntry{static_cast<EntryKind>(kind), time, in.rest()};
}

bool HasKind(std::string_view bytes, EntryKind kind) {
  return bytes.size() >= kHeadBytes && bytes[0] == kEntryVersion &&
         bytes[1] == static_cast<char>(kind);
}

std::string EncodeBatchStamp(const BatchStamp& stamp) {
  std::string out;
  AppendVarint(out, static_cast<uint64_t>(stamp.right_from_ms));
  AppendVarint(out, stamp.max_op_bytes);
  AppendLengthPrefixed(out, stamp.subscribers);
  return out;
}

absl::StatusOr<BatchStamp> TakeBatchStamp(std::string_view* body) {
  ByteReader in(*body);
  const BatchStamp stamp{.right_from_ms = static_cast<int64_t>(in.Varint()),
                         .max_op_bytes = in.Varint(),
                         .subscribers = in.LengthPrefixed()};
  if (!in.ok() || stamp.right_from_ms < 0) return Malformed("the stamp of a batch");
  *body = in.rest();
  return stamp;
}

std::string EncodeStateHash(const raft::StateHash& hash) {
  std::string out;
  AppendLittle(out, hash.index);
  AppendLittle(out, hash.digest);
  return out;
}

absl::StatusOr<raft::StateHash> DecodeStateHash(std::string_view bytes) {
  ByteReader in(bytes);
  raft::StateHash hash;
  hash.index = in.Little<uint64_t>();
  hash.digest = in.Little<uint64_t>();
  if (!in.done()) return Malformed("a state's hash");
  return hash;
}

std::string EncodeDigestCheck(raft::Index agreed) {
  std::string out;
  AppendLittle(out, agreed);
  return out;
}

raft::Index DecodeDigestCheck(std::string_view bytes) {
  ByteReader in(bytes);
  const auto agreed = in.Little<uint64_t>();
  return in.done() ? agreed : 0;
}

std::string EncodeDigestVerdict(const hashcheck::DigestVerdict& verdict) {
  std::string out = EncodeStateHash(verdict.agreed);
  AppendLittle(out, verdict.first_suspect);
  AppendLittle(out, verdict.member);
  return out;
}

absl::StatusOr<hashcheck::DigestVerdict> DecodeDigestVerdict(std::string_view bytes) {
  ByteReader in(bytes);
  hashcheck::DigestVerdict verdict;
  verdict.agreed.index = in.Little<uint64_t>();
  verdict.agreed.digest = in.Little<uint64_t>();
  verdict.first_suspect = in.Little<uint64_t>();
  verdict.member = in.Little<uint64_t>();
  if (!in.done()) return Malformed("the verdict on a digest");
  return verdict;
}

std::optional<std::string_view> BatchOf(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return std::nullopt;
  absl::StatusOr<DecodedEntry> decoded = DecodeEntry(entry.data.view());
  if (!decoded.ok()) return std::nullopt;
  const bool is_batch =
      decoded->kind == EntryKind::kBatch ||
      (decoded->kind == EntryKind::kStampedBatch && TakeBatchStamp(&decoded->body).ok());
  return is_batch ? std::optional(decoded->body) : std::nullopt;
}

std::string EncodeOwnSlots(const OwnSlots& own) {
  std::string out;
  AppendVarint(out, own.epoch);
  AppendVarint(out, own.assignment);
  AppendVarint(out, own.slots.size());
  for (shard::Slot slot : own.slots) AppendLittle(out, slot);
  return out;
}

absl::StatusOr<OwnSlots> DecodeOwnSlots(std::string_view bytes) {
  ByteReader in(bytes);
  OwnSlots own;
  own.epoch = in.Varint();
  own.assignment = in.Varint();
  uint64_t count = in.Varint();
  if (count > in.rest().size() / sizeof(shard::Slot)) return Malformed("own slots");
  own.slots.reserve(count);
  for (uint64_t i = 0; i < count; ++i) {
    auto slot = in.Little<shard::Slot>();
    if (slot >= shard::kSlots) return Malformed("a slot of own slots");
    own.slots.push_back(slot);
  }
  if (!in.done()) return Malformed("own slots");
  return own;
}

std::string EncodeOpenedSession(const OpenedSession& opened) {
  std::string out;
  AppendLittle(out, opened.session);
  AppendLittle(out, opened.log_time_ms);
  return out;
}

absl::StatusOr<OpenedSession> DecodeOpenedSession(std::string_view bytes) {
  ByteReader reader(bytes);
  OpenedSession opened{.session = reader.Little<uint64_t>(),
                       .log_time_ms = reader.Little<int64_t>()};
  if (!reader.done()) return absl::InvalidArgumentError("not the result of opening a session");
  return opened;
}

std::string EncodeRaiseLevel(uint32_t level) {
  std::string out;
  AppendLittle(out, level);
  return out;
}

absl::StatusOr<uint32_t> DecodeRaiseLevel(std::string_view bytes) {
  ByteReader in(bytes);
  auto level = in.Little<uint32_t>();
  if (!in.done()) return Malformed("the apply level");
  return level;
}

std::string EncodeSessions(const std::vector<uint64_t>& sessions) {
  std::string out;
  out.reserve(sessions.size() * sizeof(uint64_t));
  for (uint64_t session : sessions) AppendLittle(out, session);
  return out;
}

absl::StatusOr<std::vector<uint64_t>> DecodeSessions(std::string_view bytes) {
  if (bytes.size() % sizeof(uint64_t) != 0) return Malformed("the list of sessions");
  ByteReader in(bytes);
  std::vector<uint64_t> sessions(bytes.size() / sizeof(uint64_t));
  for (uint64_t& session : sessions) session = in.Little<uint64_t>();
  return sessions;
}

std::string EncodeExpireKeys(const ExpireKeys& step) {
  std::string out;
  AppendLittle(out, step.from);
  AppendLittle(out, step.limit);
  if (step.budget_bytes != 0) AppendLittle(out, step.budget_bytes);
  return out;
}

absl::StatusOr<ExpireKeys> DecodeExpireKeys(std::string_view bytes) {
  if (bytes.empty()) return ExpireKeys{};
  ByteReader in(bytes);
  ExpireKeys step;
  step.from = in.Little<shard::Slot>();
  step.limit = in.Little<uint32_t>();
  if (in.ok() && !in.done()) {
    step.budget_bytes = in.Little<uint64_t>();
    if (step.budget_bytes == 0) return Malformed("the budget of the expiry step");
  }
  if (!in.done() || step.from >= shard::kSlots || step.limit == 0 || step.limit > kMaxExpireKeys) {
    return Malformed("the expiry step");
  }
  return step;
}

}  // namespace kdb::kv
