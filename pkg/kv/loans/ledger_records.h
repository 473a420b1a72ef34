// The keys and values of the records of loans, decisions and claims. FORMAT.md has their bytes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/base/coding.h"
#include "pkg/storage/engine.h"

namespace kdb::kv {

// The byte after the system slot.
enum class LedgerRecord : uint8_t { kTotals = 7, kLoan = 8, kDecision = 9, kOutcome, kClaim };

// The second version needs kKeyLockLevel.
enum class LedgerVersion : uint8_t { kSlots = 1, kKeys = 2 };

// Every value but an outcome is a version and at least one varint.
struct LedgerValue {
  LedgerVersion version = LedgerVersion::kSlots;
  std::vector<uint64_t> numbers = {};
};

// Returns the prefix of all records of this kind.
std::string LedgerKey(LedgerRecord kind);
std::string EncodeLedgerValue(const LedgerValue& value);
absl::StatusOr<LedgerValue> DecodeLedgerValue(std::string_view bytes);
absl::Status BadLedgerRecord(std::string_view bytes);

// `visit` must take all of the key that follows the prefix.
absl::Status ForEachLedgerRecord(
    const storage::Reader& reader, LedgerRecord kind,
    absl::FunctionRef<absl::Status(ByteReader& key, std::string_view value)> visit);

}  // namespace kdb::kv
