// While log time is ahead of the clocks (log_clock.h) a leader turns the times that clients give as
// wall time into log time, before the log: all replicas apply the same bytes, whatever their
// release.
#pragma once

#include <string>
#include <string_view>

#include "pkg/exec/log_calendar.h"

namespace kdb::kv {

// Rewrites an encoded wire::Batch: EXAT, PXAT, EXPIREAT and PEXPIREAT get log times. Reads of such
// times that ride the log (EXPIRETIME, PEXPIRETIME) lose their command: apply answers `failed`, and
// the proxy reads again outside the log, where the leader answers in wall time. In a transaction,
// which is one step, they become kdb.expiretime, which knows the calendar. The commands for the
// fields of hashes are treated alike. False: there is nothing of that, and *rewritten is not
// touched.
bool ToLogTime(std::string_view batch, const exec::LogCalendar& calendar, std::string* rewritten);

}  // namespace kdb::kv
