#include "pkg/redis/field_times.h"

#include "pkg/base/status.h"
#include "pkg/redis/parse.h"

namespace kdb::redis {

absl::StatusOr<int64_t> ParseFieldTime(std::string_view text, std::string_view command,
                                       ExpireUnit unit, int64_t now_ms) {
  KDB_ASSIGN_OR_RETURN(const int64_t time, IntegerArgument(text));
  if (time < 0) return ClientError("ERR invalid expire time, must be >= 0");
  const int64_t unit_ms = unit.seconds ? 1000 : 1, base_ms = unit.absolute ? 0 : now_ms;
  if (time > (kMaxFieldTimeMs - base_ms) / unit_ms) return InvalidExpireTime(command);
  return base_ms + time * unit_ms;
}

ExpireFlags TakeFieldCondition(Arguments& args) {
  if (args.Option("NX")) return {.nx = true};
  if (args.Option("XX")) return {.xx = true};
  if (args.Option("GT")) return {.gt = true};
  return {.lt = args.Option("LT")};
}

absl::StatusOr<ArgSpan> ParseFields(Arguments args, const char* bad_count) {
  if (!args.Option("FIELDS", 1)) {
    return ClientError("ERR Mandatory argument FIELDS is missing or not at the right position");
  }
  KDB_ASSIGN_OR_RETURN(const uint64_t count, args.AtLeast(1, bad_count));
  if (count != args.rest().size()) {
    return ClientError("ERR The `numfields` parameter must match the number of arguments");
  }
  return args.rest();
}

}  // namespace kdb::redis
