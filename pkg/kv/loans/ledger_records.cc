#include "pkg/kv/loans/ledger_records.h"

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/shard/slot.h"

namespace kdb::kv {

std::string LedgerKey(LedgerRecord kind) {
  std::string key;
  AppendBig(key, shard::kSystemSlot);
  AppendLittle(key, kind);
  return key;
}

std::string EncodeLedgerValue(const LedgerValue& value) {
  std::string out;
  AppendLittle(out, value.version);
  for (const uint64_t number : value.numbers) AppendVarint(out, number);
  return out;
}

absl::StatusOr<LedgerValue> DecodeLedgerValue(std::string_view bytes) {
  ByteReader in(bytes);
  LedgerValue value{.version = static_cast<LedgerVersion>(in.Little<uint8_t>())};
  while (in.ok() && !in.done()) value.numbers.push_back(in.Varint());
  const bool known =
      value.version == LedgerVersion::kSlots || value.version == LedgerVersion::kKeys;
  if (!in.ok() || !known || value.numbers.empty()) return BadLedgerRecord(bytes);
  return value;
}

absl::Status BadLedgerRecord(std::string_view bytes) {
  return BadRecord("record of a loan", bytes, static_cast<uint8_t>(LedgerVersion::kKeys));
}

absl::Status ForEachLedgerRecord(
    const storage::Reader& reader, LedgerRecord kind,
    absl::FunctionRef<absl::Status(ByteReader& key, std::string_view value)> visit) {
  const std::string prefix = LedgerKey(kind);
  std::string end = prefix;
  ++end.back();
  const auto it = reader.NewIterator(prefix, end);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    ByteReader key(it->key().substr(prefix.size()));
    KDB_RETURN_IF_ERROR(visit(key, it->value()));
    if (!key.done()) return DamageError("the key of a loan's record is damaged");
  }
  return it->status();
}

}  // namespace kdb::kv
