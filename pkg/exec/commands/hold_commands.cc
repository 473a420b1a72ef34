// The internal commands that read and change the hold on expiry.
#include <algorithm>

#include "pkg/base/apply_levels.h"
#include "pkg/base/mutant.h"
#include "pkg/exec/call.h"
#include "pkg/redis/table/hold_rows.h"

namespace kdb::exec {
namespace {

absl::Status KdbHold(Call& call) {
  const ExpiryHold& hold = call.env.hold;
  call.reply.Array(2);
  call.reply.Integer(hold.Holds(call.env.now_ms) ? hold.wall_start_ms() : 0);
  call.reply.Integer(hold.LeftMs(call.env.now_ms));
  return absl::OkStatus();
}

// The start never moves back, or keys that were hidden would return. Proxies give and get it as
// wall time, because the groups' log times may differ.
absl::Status KdbSetHold(Call& call) {
  KDB_ASSIGN_OR_RETURN(const int64_t number, redis::IntegerArgument(call.args[2]));
  const int64_t now_ms = std::clamp<int64_t>(call.env.now_ms, 0, INT64_MAX / 2);
  ExpiryHold hold = call.env.hold;
  if (call.args[1] == "for" && number >= 0 && number <= redis::kMaxHoldSeconds) {
    if (!hold.Holds(now_ms) || KDB_MUTANT(hold_renewal_restarts)) {
      const int64_t wall_ms = std::max<int64_t>(0, call.env.calendar.WallOf(now_ms));
      hold.start_ms = now_ms;
      hold.lead_ms = call.env.level >= kClockLevel ? now_ms - wall_ms : 0;
    }
    hold.end_ms = number == 0 ? 0 : now_ms + number * 1000;
  } else if (call.args[1] == "from" && number >= 0 && number <= INT64_MAX / 2) {
    hold.start_ms = std::max(hold.start_ms, number + hold.lead_ms);
  } else {
    return redis::SyntaxError();
  }
  hold.changed_ms = std::max(hold.changed_ms, now_ms);
  call.env.writer->Put(HoldKey(), EncodeHold(hold));
  call.env.hold = hold;
  return KdbHold(call);
}

constexpr ExecutorRow kHoldRows[] = {{redis::kKdbHold.name, KdbHold},
                                     {redis::kKdbSetHold.name, KdbSetHold}};

}  // namespace

std::span<const ExecutorRow> HoldExecutors() { return kHoldRows; }

}  // namespace kdb::exec
