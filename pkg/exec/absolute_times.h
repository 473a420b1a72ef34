// Converts the absolute expiry time in a command from wall time to log time (log_calendar.h).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/exec/log_calendar.h"
#include "pkg/redis/command.h"

namespace kdb::exec {

// Returns whether `args` have changed: they point into
// `*time` then, and EXPIREAT has become PEXPIREAT, or HEXPIREAT HPEXPIREAT. Arguments that the
// apply level `level` refuses stay as they are.
bool ConvertToLogTime(const redis::Command& command, const LogCalendar& calendar,
                      std::vector<std::string_view>& args, std::string* time,
                      uint32_t level = UINT32_MAX);

}  // namespace kdb::exec
