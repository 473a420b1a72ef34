// Sizes of data, as people type and read them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kdb {

// Takes the units of Redis and of Kubernetes, in any case: "5G" counts in steps of 1000, and "5Gi",
// "5GiB" and "1.5 GB" in steps of 1024. The result is below 2^60. INVALID_ARGUMENT says what to
// write, and does not repeat the text.
absl::StatusOr<uint64_t> ParseSize(std::string_view text);

// Returns "512 B", "5 GiB" or "4.66 GiB". Results of log entries contain it, so it must not change.
std::string SizeText(uint64_t bytes);

}  // namespace kdb
