// The limits of databases, as people type them and as kdbctl prints them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/limits.pb.h"

namespace kdb::ctl {

// The errors of these four are INVALID_ARGUMENT. They say what to write, and repeat no text.
// Takes "2" or "db2".
absl::StatusOr<uint32_t> ParseLimitedDatabase(std::string_view text);
// Returns 0 for "0" and "none".
absl::StatusOr<uint64_t> ParseLimitSize(std::string_view text);
// Returns a change that has only its policy.
absl::StatusOr<limitspb::Change> ParseWhenFull(std::string_view text);
// Takes a standalone's "DATABASE SIZE [POLICY] [yes]". The database may be 0.
absl::StatusOr<limitspb::Change> ParseLimitSetting(const std::string& text);

// "database 2: limit 5 GiB (5368709120 bytes), evicts when full".
std::string DescribeLimit(const limitspb::Database& database);
// These two end with a newline.
std::string DatabasesTable(const std::vector<limitspb::Database>& databases);
std::string DatabasesJson(const std::vector<limitspb::Database>& databases);

}  // namespace kdb::ctl
