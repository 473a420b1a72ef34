#include "pkg/exec/keyspace/expiry_hold.h"

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/storage/engine.h"

namespace kdb::exec {
namespace {

constexpr uint8_t kHoldVersion = 1;

}  // namespace

std::string HoldKey() { return "\xFF\xFF\x12"; }

std::string EncodeHold(const ExpiryHold& hold) {
  std::string bytes;
  AppendLittle(bytes, kHoldVersion);
  for (const int64_t ms : {hold.start_ms, hold.end_ms, hold.changed_ms}) AppendLittle(bytes, ms);
  return bytes;
}

std::optional<ExpiryHold> DecodeHold(std::string_view bytes) {
  ByteReader in(bytes);
  const bool known = in.Little<uint8_t>() == kHoldVersion;
  ExpiryHold hold;
  for (int64_t* ms : {&hold.start_ms, &hold.end_ms, &hold.changed_ms}) *ms = in.Little<int64_t>();
  const bool in_range = hold.start_ms >= 0 && hold.start_ms < INT64_MAX && hold.end_ms >= 0;
  return known && in.done() && in_range ? std::optional(hold) : std::nullopt;
}

absl::StatusOr<ExpiryHold> ReadHold(const storage::Reader& reader) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(HoldKey(), &bytes));
  if (!found) return ExpiryHold();
  const std::optional<ExpiryHold> hold = DecodeHold(bytes);
  if (!hold) return BadRecord("hold record", bytes, kHoldVersion);
  return *hold;
}

}  // namespace kdb::exec
