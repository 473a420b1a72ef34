#include "pkg/exec/absolute_times.h"

#include <algorithm>
#include <optional>

#include "pkg/redis/field_times.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

using Arguments = std::vector<std::string_view>;
using redis::AbsoluteTime;
using redis::EqualsIgnoreCase;
using redis::Expiry;

// In ms; nullopt: it is none, or apply refuses it.
std::optional<int64_t> WallTime(const absl::StatusOr<Expiry>& expiry) {
  if (!expiry.ok()) return std::nullopt;
  if (expiry->kind != Expiry::Kind::kSecondsAt && expiry->kind != Expiry::Kind::kMillisAt) {
    return std::nullopt;
  }
  absl::StatusOr<int64_t> ms = redis::ExpiryMillis(*expiry, 0, "");
  return ms.ok() ? std::optional(*ms) : std::nullopt;
}

// RESTORE key time value ... ABSTTL.
std::optional<int64_t> RestoresAt(const Arguments& args) {
  const std::optional<int64_t> ms = redis::ParseInteger(args[2]);
  const bool absolute = std::any_of(args.begin() + 4, args.end(), [](std::string_view option) {
    return EqualsIgnoreCase(option, "ABSTTL");
  });
  return absolute && ms && *ms > 0 ? ms : std::nullopt;
}

std::optional<int64_t> WallTime(const Arguments& args, AbsoluteTime where) {
  switch (where) {
    case AbsoluteTime::kSet: {
      absl::StatusOr<redis::SetOptions> options = redis::ParseSetOptions(args);
      return options.ok() ? WallTime(options->expiry) : std::nullopt;
    }
    case AbsoluteTime::kGetex:
      return WallTime(redis::ParseGetexOptions(args));
    case AbsoluteTime::kRestore:
      return RestoresAt(args);
    case AbsoluteTime::kSeconds:
    case AbsoluteTime::kMillis: {
      const redis::ExpireUnit unit{.seconds = where == AbsoluteTime::kSeconds, .absolute = true};
      absl::StatusOr<redis::ExpireRequest> request = redis::ParseExpire(args, "", unit, 0);
      return request.ok() ? std::optional(request->when_ms) : std::nullopt;
    }
    case AbsoluteTime::kFieldSeconds:
    case AbsoluteTime::kFieldMillis: {
      const redis::ExpireUnit unit{.seconds = where == AbsoluteTime::kFieldSeconds,
                                   .absolute = true};
      const absl::StatusOr<int64_t> ms = redis::ParseFieldTime(args[2], "", unit, 0);
      return ms.ok() ? std::optional(*ms) : std::nullopt;
    }
    case AbsoluteTime::kNone:
    case AbsoluteTime::kReply:
    case AbsoluteTime::kFieldReply:
      break;
  }
  return std::nullopt;
}

// Whether a value to compare with follows, which may look like an option.
bool TakesValue(std::string_view option) {
  return EqualsIgnoreCase(option, "IFEQ") || EqualsIgnoreCase(option, "IFNE");
}

// `args` have a WallTime. An option may be there more than once.
void SetTime(Arguments& args, AbsoluteTime where, std::string_view ms) {
  if (where != AbsoluteTime::kSet && where != AbsoluteTime::kGetex) {
    const bool fields = where == AbsoluteTime::kFieldSeconds || where == AbsoluteTime::kFieldMillis;
    if (where != AbsoluteTime::kRestore) args[0] = fields ? "HPEXPIREAT" : "PEXPIREAT";
    args[2] = ms;
    return;
  }
  for (size_t i = where == AbsoluteTime::kSet ? 3 : 2; i < args.size(); ++i) {
    if (TakesValue(args[i])) {
      ++i;
    } else if (EqualsIgnoreCase(args[i], "EXAT") || EqualsIgnoreCase(args[i], "PXAT")) {
      args[i] = "PXAT";
      args[++i] = ms;
    }
  }
}

}  // namespace

bool ConvertToLogTime(const redis::Command& command, const LogCalendar& calendar,
                      std::vector<std::string_view>& args, std::string* time) {
  const std::optional<int64_t> wall_ms = WallTime(args, command.absolute_time);
  if (!wall_ms || calendar.LogOf(*wall_ms) == *wall_ms) return false;
  *time = std::to_string(calendar.LogOf(*wall_ms));
  SetTime(args, command.absolute_time, *time);
  return true;
}

}  // namespace kdb::exec
