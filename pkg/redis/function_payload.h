// The payload of FUNCTION DUMP and FUNCTION RESTORE: the code of each library as an RDB file has
// it, and the footer of a DUMP payload.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::redis {

// Every Redis since 7.0 reads the result.
std::string EncodeFunctionDump(std::span<const std::string_view> libraries);

// The code of each library, or the error of FUNCTION RESTORE. It unpacks at most `max_bytes`.
absl::StatusOr<std::vector<std::string>> DecodeFunctionDump(std::string_view payload,
                                                            size_t max_bytes);

}  // namespace kdb::redis
