// The ids of a stream's entries, and how commands spell them. Errors have the text of Redis's
// reply.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kdb::redis {

struct StreamId {
  uint64_t ms = 0;
  uint64_t sequence = 0;

  friend auto operator<=>(const StreamId&, const StreamId&) = default;

  // These are nullopt at the ends of the range of ids.
  std::optional<StreamId> Next() const;
  std::optional<StreamId> Previous() const;
  std::string ToString() const;
};

inline constexpr StreamId kMaxStreamId{UINT64_MAX, UINT64_MAX};

// Parses "ms-sequence", or "ms", which gets `sequence`.
absl::StatusOr<StreamId> ParseStreamId(std::string_view text, uint64_t sequence = 0);
// Also takes "-" and "+" for the lowest and the highest id.
absl::StatusOr<StreamId> ParseStreamBound(std::string_view text, uint64_t sequence = 0);

// Both ends belong to it.
struct StreamInterval {
  StreamId first = {};
  StreamId last = kMaxStreamId;
};
// Each text is a bound, or "(" and an id that is left out.
absl::StatusOr<StreamInterval> ParseStreamInterval(std::string_view first, std::string_view last);

}  // namespace kdb::redis
