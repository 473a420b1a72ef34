// A hold stops expiry while another server decides when keys expire, as during a live import.
// pkg/kv/FORMAT.md has the rules and the bytes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kdb::storage {
class Reader;
}

namespace kdb::exec {

// A value. Times are log time in milliseconds.
struct ExpiryHold {
  int64_t start_ms = 0;    // keys and fields that were due by then stay expired
  int64_t end_ms = 0;      // 0: released, or never set
  int64_t changed_ms = 0;  // tells which of two groups' records is newer
  int64_t lead_ms = 0;     // log time was this far ahead of the clocks at the start

  // Groups compare their holds by this. Unlike the calendar, it does not change with the leader.
  int64_t wall_start_ms() const { return start_ms - lead_ms; }
  bool Holds(int64_t now_ms) const { return now_ms < end_ms; }
  int64_t LeftMs(int64_t now_ms) const { return Holds(now_ms) ? end_ms - now_ms : 0; }
  // Keys and fields with this expiry time or an earlier one have expired. The result never falls.
  int64_t ExpiredUntil(int64_t now_ms) const {
    return Holds(now_ms) ? std::min(now_ms, start_ms) : now_ms;
  }

  friend bool operator==(const ExpiryHold&, const ExpiryHold&) = default;
};

// The key of a group's record.
std::string HoldKey();
std::string EncodeHold(const ExpiryHold& hold);
std::optional<ExpiryHold> DecodeHold(std::string_view bytes);
// A group without the record has an empty hold. Errors are those of the engine and BadRecord.
absl::StatusOr<ExpiryHold> ReadHold(const storage::Reader& reader);

}  // namespace kdb::exec
