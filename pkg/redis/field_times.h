// The arguments of HEXPIRE and its family. Errors have the text of Redis's reply.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/redis/arguments.h"

namespace kdb::redis {

// Redis refuses later expiry times for fields.
inline constexpr int64_t kMaxFieldTimeMs = (int64_t{1} << 46) - 1;

// Returns the absolute time in milliseconds. `command` is for the error.
absl::StatusOr<int64_t> ParseFieldTime(std::string_view text, std::string_view command,
                                       ExpireUnit unit, int64_t now_ms);

// Takes NX, XX, GT or LT if one comes next.
ExpireFlags TakeFieldCondition(Arguments& args);

// Parses "FIELDS numfields field ...". At least two arguments are left. `bad_count` is the error
// for a number that is not positive.
absl::StatusOr<ArgSpan> ParseFields(Arguments args, const char* bad_count);

}  // namespace kdb::redis
