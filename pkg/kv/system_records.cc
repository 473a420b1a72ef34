#include "pkg/kv/system_records.h"

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"

namespace kdb::kv {
namespace {

constexpr uint8_t kVersion = 1;
constexpr uint8_t kSlotWithDeletion = 2;  // the version of a slot record that has one

// The byte after the slot; 0 is storage's system record.
enum Kind : uint8_t { kGroup = 1, kSlot = 2, kSession = 3, kReply = 4, kRefused = 5 };

std::string Prefix(uint8_t kind) {
  std::string key;
  AppendBig(key, shard::kSystemSlot);
  AppendLittle(key, kind);
  return key;
}

KeyRange All(uint8_t kind) { return {Prefix(kind), Prefix(kind + 1)}; }

// What follows the prefix, when it has so many bytes.
absl::StatusOr<std::string_view> Suffix(std::string_view key, Kind kind, size_t bytes) {
  std::string prefix = Prefix(kind);
  if (!key.starts_with(prefix) || key.size() != prefix.size() + bytes) {
    return DamageError("key of a system record: damaged");
  }
  return key.substr(prefix.size());
}

}  // namespace

std::string GroupKey() { return Prefix(kGroup); }

std::string SlotKey(shard::Slot slot) {
  std::string key = Prefix(kSlot);
  AppendBig(key, slot);
  return key;
}

std::string SessionKey(uint64_t session) {
  std::string key = Prefix(kSession);
  AppendBig(key, session);
  return key;
}

std::string ReplyKey(uint64_t session, uint64_t seq) {
  std::string key = Prefix(kReply);
  AppendBig(key, session);
  AppendBig(key, seq);
  return key;
}

std::string RefusedKey(uint64_t session) {
  std::string key = Prefix(kRefused);
  AppendBig(key, session);
  return key;
}

KeyRange RecordsOfSlot(shard::Slot slot) {
  KeyRange range;
  AppendBig(range.lower, slot);
  AppendBig(range.upper, static_cast<shard::Slot>(slot + 1));
  return range;
}

KeyRange RefusedKeys() { return All(kRefused); }
KeyRange SlotKeys() { return All(kSlot); }
KeyRange SessionKeys() { return All(kSession); }
KeyRange ReplyKeys() { return All(kReply); }

absl::StatusOr<shard::Slot> DecodeSlotKey(std::string_view key) {
  auto suffix = Suffix(key, kSlot, sizeof(shard::Slot));
  if (!suffix.ok()) return suffix.status();
  auto slot = LoadBig<shard::Slot>(suffix->data());
  if (slot >= shard::kSlots) return DamageError("key of a slot record: damaged");
  return slot;
}

absl::StatusOr<uint64_t> DecodeSessionKey(std::string_view key) {
  auto suffix = Suffix(key, kSession, sizeof(uint64_t));
  if (!suffix.ok()) return suffix.status();
  return LoadBig<uint64_t>(suffix->data());
}

absl::StatusOr<uint64_t> DecodeRefusedKey(std::string_view key) {
  auto suffix = Suffix(key, kRefused, sizeof(uint64_t));
  if (!suffix.ok()) return suffix.status();
  return LoadBig<uint64_t>(suffix->data());
}

absl::StatusOr<ReplyId> DecodeReplyKey(std::string_view key) {
  auto suffix = Suffix(key, kReply, 2 * sizeof(uint64_t));
  if (!suffix.ok()) return suffix.status();
  return ReplyId{LoadBig<uint64_t>(suffix->data()),
                 LoadBig<uint64_t>(suffix->data() + sizeof(uint64_t))};
}

std::string EncodeSlotRecord(const SlotRecord& record) {
  std::string out;
  AppendLittle(out, record.deletion == 0 ? kVersion : kSlotWithDeletion);
  AppendLittle(out, static_cast<uint8_t>(record.state));
  for (uint64_t v :
       {record.epoch, record.move, record.attempt, record.peer, record.keys, record.expires}) {
    AppendVarint(out, v);
  }
  if (record.deletion != 0) AppendVarint(out, record.deletion);
  return out;
}

absl::StatusOr<SlotRecord> DecodeSlotRecord(std::string_view bytes) {
  ByteReader in(bytes);
  SlotRecord record;
  auto version = in.Little<uint8_t>();
  auto state = in.Little<uint8_t>();
  record.state = static_cast<SlotState>(state);
  for (uint64_t* v : {&record.epoch, &record.move, &record.attempt, &record.peer, &record.keys,
                      &record.expires}) {
    *v = in.Varint();
  }
  const bool with_deletion = version == kSlotWithDeletion;
  if (with_deletion) record.deletion = in.Varint();
  if (!in.done() || (version != kVersion && !with_deletion) ||
      with_deletion != (record.deletion != 0) || state > static_cast<uint8_t>(SlotState::kMoved)) {
    return BadRecord("slot record", bytes, kSlotWithDeletion);
  }
  return record;
}

std::string EncodeSessionRecord(const SessionRecord& record) {
  std::string out;
  AppendLittle(out, kVersion);
  AppendVarint(out, record.last);
  AppendVarint(out, record.ack_below);
  AppendLittle(out, record.active_ms);
  return out;
}

absl::StatusOr<SessionRecord> DecodeSessionRecord(std::string_view bytes) {
  ByteReader in(bytes);
  SessionRecord record;
  auto version = in.Little<uint8_t>();
  record.last = in.Varint();
  record.ack_below = in.Varint();
  record.active_ms = in.Little<int64_t>();
  if (!in.done() || version != kVersion) return BadRecord("session record", bytes, kVersion);
  return record;
}

std::string EncodeRefusedRecord(const RefusedSlots& slots) {
  std::string out;
  AppendLittle(out, kVersion);
  for (size_t first = 0; first < slots.size(); first += 8) {
    uint8_t byte = 0;
    for (size_t bit = 0; bit < 8; ++bit) byte |= slots[first + bit] ? 1 << bit : 0;
    AppendLittle(out, byte);
  }
  return out;
}

absl::StatusOr<RefusedSlots> DecodeRefusedRecord(std::string_view bytes) {
  ByteReader in(bytes);
  RefusedSlots slots;
  const auto version = in.Little<uint8_t>();
  for (size_t first = 0; first < slots.size(); first += 8) {
    const auto byte = in.Little<uint8_t>();
    for (size_t bit = 0; bit < 8; ++bit) slots[first + bit] = (byte >> bit & 1) != 0;
  }
  if (!in.done() || version != kVersion) return BadRecord("refused slots", bytes, kVersion);
  return slots;
}

std::string EncodeGroupRecord(const GroupRecord& record) {
  std::string out;
  AppendLittle(out, kVersion);
  AppendVarint(out, record.gid);
  for (uint64_t word : record.hash_seed) AppendLittle(out, word);
  AppendLengthPrefixed(out, record.cluster_id);
  return out;
}

absl::StatusOr<GroupRecord> DecodeGroupRecord(std::string_view bytes) {
  ByteReader in(bytes);
  GroupRecord record;
  auto version = in.Little<uint8_t>();
  record.gid = in.Varint();
  for (uint64_t& word : record.hash_seed) word = in.Little<uint64_t>();
  record.cluster_id = std::string(in.LengthPrefixed());
  if (!in.done() || version != kVersion) return BadRecord("group record", bytes, kVersion);
  return record;
}

}  // namespace kdb::kv
