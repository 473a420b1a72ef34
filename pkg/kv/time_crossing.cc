#include "pkg/kv/time_crossing.h"

#include <algorithm>

#include "pkg/base/apply_levels.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/open_copies.h"
#include "pkg/kv/loans/records.h"

namespace kdb::kv {
namespace {

using exec::RecordKind;

bool HasRecordKind(std::string_view key, RecordKind kind) {
  return key.size() >= exec::kKeyPrefixBytes && exec::SlotOfRecord(key) < shard::kSlots &&
         exec::KindOfRecord(key) == kind;
}

exec::Head CrossedHead(const TimeCrossing& crossing, exec::Head head) {
  if (head.expire_ms) head.expire_ms = crossing.map.Apply(*head.expire_ms);
  head.mark.until_ms = crossing.map.Apply(head.mark.until_ms);
  head.time_map = head.time_map.Then(crossing.map, crossing.edge_ms);
  return head;
}

std::optional<int64_t> FirstFieldTime(const exec::Head& head) {
  return head.fields.count > 0 ? std::optional(head.first_field_ms()) : std::nullopt;
}

// An absent key has an empty head.
void EmitIndexChanges(std::string_view head_key, const exec::Head& before, const exec::Head& after,
                      TimeCrossing::Emit emit) {
  std::string key;
  auto move = [&](auto build_key, std::optional<int64_t> from, std::optional<int64_t> to) {
    auto change = [&](wire::Change::Kind kind, int64_t ms) {
      build_key(PartitionOfRecord(head_key), ms, head_key.substr(exec::kKeyPrefixBytes), &key);
      emit({.kind = kind, .key = key});
    };
    if (from && from != to) change(wire::Change::Kind::kDelete, *from);
    if (to && from != to) change(wire::Change::Kind::kPut, *to);
  };
  move(exec::ExpiryKey, before.expire_ms, after.expire_ms);
  move(exec::FieldExpiryKey, FirstFieldTime(before), FirstFieldTime(after));
}

}  // namespace

exec::ExpiryHold TimeCrossing::Convert(exec::ExpiryHold hold) const {
  const int64_t start_ms = std::min(map.ApplyToEdge(hold.start_ms), INT64_MAX / 2);
  return {.start_ms = start_ms,
          .end_ms = map.Apply(hold.end_ms),
          .changed_ms = map.Apply(hold.changed_ms),
          .lead_ms = start_ms - std::clamp<int64_t>(hold.wall_start_ms(), 0, INT64_MAX / 2)};
}

std::string TimeCrossing::Convert(std::string_view key, std::string_view value) const {
  std::string converted(value);
  exec::Head head;
  exec::OpenCopies copies;
  if (HasRecordKind(key, RecordKind::kHead) && exec::DecodeHead(value, &head)) {
    exec::EncodeHead(CrossedHead(*this, head), &converted);
  } else if (HasRecordKind(key, RecordKind::kCopies) && exec::DecodeOpenCopies(value, &copies)) {
    for (exec::OpenCopy& copy : copies) copy.mark.until_ms = map.Apply(copy.mark.until_ms);
    converted = exec::EncodeOpenCopies(copies);
  }
  return converted;
}

void TimeCrossing::Convert(const wire::Change& change, std::optional<std::string_view> replaced,
                           Emit emit) const {
  const std::string_view key = change.key;
  if (change.kind == wire::Change::Kind::kDeleteRange) return emit(change);
  if (HasRecordKind(key, RecordKind::kExpiry) || HasRecordKind(key, RecordKind::kFieldExpiry)) {
    return;
  }
  const bool puts = change.kind == wire::Change::Kind::kPut;
  if (!HasRecordKind(key, RecordKind::kHead)) {
    if (!puts || !HasRecordKind(key, RecordKind::kCopies)) return emit(change);
    return emit({.key = key, .value = Convert(key, change.value)});
  }
  exec::Head before, sent;
  if (replaced && !exec::DecodeHead(*replaced, &before)) before = {};
  if (!puts || !exec::DecodeHead(change.value, &sent)) {
    emit(change);
    return EmitIndexChanges(key, before, {}, emit);
  }
  exec::Head after = CrossedHead(*this, sent);
  // The way there and back may round. That must not add up for a key that is borrowed often.
  if (before.expire_ms && sent.expire_ms == map.Inverse().Apply(*before.expire_ms)) {
    after.expire_ms = before.expire_ms;
  }
  pad.AddTo(after);
  std::string value;
  exec::EncodeHead(after, &value);
  emit({.key = key, .value = value});
  EmitIndexChanges(key, before, after, emit);
}

int64_t HeldSince(const exec::ExpiryHold& hold, int64_t now_ms) {
  return hold.Holds(now_ms) && hold.start_ms <= now_ms ? hold.start_ms : 0;
}

bool NeedsClockLevel(const wire::Change& change) {
  if (change.kind != wire::Change::Kind::kPut) return false;
  if (change.key == exec::HoldKey()) {
    return exec::DecodeHold(change.value).value_or(exec::ExpiryHold()).lead_ms != 0;
  }
  static_assert(kLimitLevel == kClockLevel);
  if (exec::IsLimitRecord(change.key, change.value)) return true;
  return HasRecordKind(change.key, RecordKind::kHead) && exec::HasTimeMap(change.value);
}

}  // namespace kdb::kv
