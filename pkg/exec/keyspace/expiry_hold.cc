#include "pkg/exec/keyspace/expiry_hold.h"

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/storage/engine.h"

namespace kdb::exec {
namespace {

constexpr uint8_t kHoldVersion = 1;
constexpr uint8_t kHoldWithLead = 2;  // the version of a record that has one

}  // namespace

std::string HoldKey() { return "\xFF\xFF\x12"; }

std::string EncodeHold(const ExpiryHold& hold) {
  std::string bytes;
  AppendLittle(bytes, hold.lead_ms != 0 ? kHoldWithLead : kHoldVersion);
  for (const int64_t ms : {hold.start_ms, hold.end_ms, hold.changed_ms}) AppendLittle(bytes, ms);
  if (hold.lead_ms != 0) AppendLittle(bytes, hold.lead_ms);
  return bytes;
}

std::optional<ExpiryHold> DecodeHold(std::string_view bytes) {
  ByteReader in(bytes);
  const auto version = in.Little<uint8_t>();
  ExpiryHold hold;
  for (int64_t* ms : {&hold.start_ms, &hold.end_ms, &hold.changed_ms}) *ms = in.Little<int64_t>();
  if (version == kHoldWithLead) hold.lead_ms = in.Little<int64_t>();
  const bool known = version == (hold.lead_ms != 0 ? kHoldWithLead : kHoldVersion);
  const bool in_range = hold.start_ms >= 0 && hold.start_ms < INT64_MAX && hold.end_ms >= 0 &&
                        hold.lead_ms >= hold.start_ms - INT64_MAX && hold.lead_ms <= INT64_MAX / 2;
  return known && in.done() && in_range ? std::optional(hold) : std::nullopt;
}

absl::StatusOr<ExpiryHold> ReadHold(const storage::Reader& reader) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(HoldKey(), &bytes));
  if (!found) return ExpiryHold();
  const std::optional<ExpiryHold> hold = DecodeHold(bytes);
  if (!hold) return BadRecord("hold record", bytes, kHoldWithLead);
  return *hold;
}

}  // namespace kdb::exec
