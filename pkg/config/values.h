// Values as people type them. What can mean one thing only is taken, in upper or lower case, with
// blanks around it; else INVALID_ARGUMENT says what to write.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::config {

// Without blanks at the ends, and with plain ones for the no-break spaces of web pages.
std::string Clean(std::string_view text);
// true, yes, on, 1; false, no, off, 0.
absl::StatusOr<bool> ParseBool(std::string_view text);
absl::StatusOr<uint64_t> ParseNumber(std::string_view text);
// "85" or "85%".
absl::StatusOr<uint64_t> ParsePercent(std::string_view text);
// "50ms", "10 s", "1m30s", "1 hour"; a number without a unit only if it is 0.
absl::StatusOr<std::chrono::milliseconds> ParseDuration(std::string_view text);
// A duration of up to a year, or "never", which gives no value.
absl::StatusOr<std::optional<std::chrono::milliseconds>> ParseDelay(std::string_view text);
// The one of `choices` that is meant.
absl::StatusOr<std::string> ParseChoice(std::string_view text,
                                        const std::vector<std::string>& choices);
// What commas or blanks separate.
std::vector<std::string> SplitList(std::string_view text);

}  // namespace kdb::config
