#include "pkg/exec/slot_audit.h"

#include <fmt/format.h>

#include "pkg/base/damage.h"
#include "pkg/exec/encoding.h"

namespace kdb::exec {

void SlotAudit::Add(std::string_view key, std::string_view value) {
  // The upper four bits of the kind are left for the number of a database.
  constexpr uint8_t kKindBits = 15;
  if (key.size() < kKeyPrefixBytes) return;
  switch (static_cast<RecordKind>(static_cast<uint8_t>(key[kKeyPrefixBytes - 1]) & kKindBits)) {
    case RecordKind::kHead:
      return AddHead(value);
    case RecordKind::kElement:
      chunk_bytes_ += value.size();
      return;
    case RecordKind::kExpiry:
      ++expiry_records_;
      return;
    case RecordKind::kScan:
      ++scan_records_;
      return;
  }
}

void SlotAudit::AddHead(std::string_view value) {
  ++heads_;
  Head head;
  if (DecodeHead(value, &head)) {
    bytes_apart_ += head.bytes_apart;
  } else if (IsDamage(BadHead(value))) {
    ++damaged_heads_;
  } else {
    unknown_types_ = true;
  }
}

absl::Status SlotAudit::Check(shard::Slot slot, uint64_t keys, uint64_t expires) const {
  if (heads_ == keys && scan_records_ == keys && expiry_records_ == expires &&
      damaged_heads_ == 0 && (unknown_types_ || chunk_bytes_ == bytes_apart_)) {
    return absl::OkStatus();
  }
  return DamageError(fmt::format(
      "slot {} counts {} keys and {} expiries, but has {} heads ({} unreadable), {} scan records, "
      "{} expiry records, and {} of {} bytes in chunks",
      slot, keys, expires, heads_, damaged_heads_, scan_records_, expiry_records_, chunk_bytes_,
      bytes_apart_));
}

}  // namespace kdb::exec
