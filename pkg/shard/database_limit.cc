#include "pkg/shard/database_limit.h"

#include <fmt/format.h>

#include "pkg/base/size_text.h"

namespace kdb::shard {

absl::Status CheckLimit(uint64_t database, uint64_t max_bytes) {
  if (database == 0) {
    return absl::InvalidArgumentError(
        "database 0 cannot have a limit, because it is spread over all shard groups: give the "
        "application one of the databases 1 to 15");
  }
  if (database > kLastDatabase) {
    return absl::InvalidArgumentError(
        fmt::format("there is no database {}: limits are for the databases 1 to 15", database));
  }
  if (max_bytes != 0 && max_bytes < kLeastLimitBytes) {
    return absl::InvalidArgumentError(
        fmt::format("a limit of {} is too small: give at least {}, and write the unit",
                    SizeText(max_bytes), SizeText(kLeastLimitBytes)));
  }
  if (max_bytes <= kMostLimitBytes) return absl::OkStatus();
  return absl::InvalidArgumentError("a limit may be at most " + SizeText(kMostLimitBytes));
}

}  // namespace kdb::shard
