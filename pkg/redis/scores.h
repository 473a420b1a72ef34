// Scores of sorted sets as text, and the bounds of their ranges. All follow Redis 7.4.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kdb::redis {

// Accepts strtod's forms without leading spaces, but no NaN, overflow or underflow to 0.
std::optional<double> ParseScore(std::string_view text);
// The fewest digits that read back as the same score.
std::string FormatScore(double score);

struct ScoreBound {
  double score = 0;
  bool exclusive = false;
};
absl::StatusOr<ScoreBound> ParseScoreBound(std::string_view text);

struct LexBound {
  enum class Kind : uint8_t { kLowest, kHighest, kInclusive, kExclusive };
  Kind kind = Kind::kLowest;
  std::string_view member = {};
};
absl::StatusOr<LexBound> ParseLexBound(std::string_view text);

}  // namespace kdb::redis
