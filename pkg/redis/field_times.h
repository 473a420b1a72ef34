// The arguments of HEXPIRE and its family, HSETEX and HGETEX. Errors have the text of Redis's
// reply.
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

// Parses "FIELDS numfields field ...". At least two arguments are left. `bad_count` is the error
// for a number that is not positive.
absl::StatusOr<ArgSpan> ParseFields(
    Arguments args, const char* bad_count = "ERR Number of fields must be a positive integer");

struct ExpiringFields {
  ArgSpan fields;
  ExpireFlags condition;
};
// Parses what follows the time of HEXPIRE. From kHoldLevel on, the condition may also follow the
// fields, and come more than once. Redis 8 passes those forms to its replicas.
absl::StatusOr<ExpiringFields> ParseExpiringFields(Arguments args, uint32_t level);

struct FieldOptions {
  ArgSpan fields = {};  // for HSETEX, fields and values in turn
  Expiry expiry = {};
  int64_t when_ms = 0;                             // if the expiry has a time
  Condition key_condition = Condition::kAlways;    // NX or XX
  Condition field_condition = Condition::kAlways;  // FNX or FXX
};
// `args` is the whole command. Both take what Redis 8 or Valkey 9 takes, and word errors as Redis.
absl::StatusOr<FieldOptions> ParseHSetEx(ArgSpan args, int64_t now_ms);
absl::StatusOr<FieldOptions> ParseHGetEx(ArgSpan args, int64_t now_ms);

}  // namespace kdb::redis
