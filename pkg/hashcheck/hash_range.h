// The part of the state that one hash check covers. The state stores the range of its newest check,
// so that the next leader can continue there. pkg/kv/FORMAT.md has the bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/storage/engine.h"

namespace kdb::hashcheck {

inline constexpr std::string_view kHashRangeKey = "\xFF\xFF\x13";
// Keys that share this many first bytes are always in one range.
inline constexpr size_t kMaxRangeStartBytes = 1024;

// The default is the whole state.
struct HashRange {
  std::string start = {};
  uint64_t bytes = UINT64_MAX;  // it ends with the record that reaches this sum of keys and values

  friend bool operator==(const HashRange&, const HashRange&) = default;
};

// The result is both the body of the log entry and the stored record.
std::string EncodeHashRange(const HashRange& range);
std::optional<HashRange> DecodeHashRange(std::string_view bytes);

// Returns the range of the newest check in `state`. Errors are the engine's, or damage.
absl::StatusOr<HashRange> ReadHashRange(const storage::Reader& state);

}  // namespace kdb::hashcheck
