#include "pkg/migrate/follow/runtime.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {

absl::Status Retry(Runtime& runtime, absl::FunctionRef<absl::Status()> attempt) {
  constexpr Millis kFirstDelay(20), kLongestDelay(500);
  // An attempt that outlasts all timeouts made progress, so the patience starts again.
  constexpr Millis kLongAttempt(90'000);
  constexpr int kMaxFreshStarts = 10;
  absl::Status status = attempt();
  if (!absl::IsUnavailable(status)) return status;
  runtime.Say(MessageOf(status) + "; trying again");
  int fresh_starts = 0;
  SteadyTime end = runtime.clock().Now() + runtime.patience();
  for (Millis delay = kFirstDelay; absl::IsUnavailable(status);
       delay = std::min(2 * delay, kLongestDelay)) {
    if (runtime.clock().Now() >= end) {
      return absl::DeadlineExceededError(fmt::format("{}; gave up after {:.0f} s (--patience)",
                                                     MessageOf(status),
                                                     Seconds(runtime.patience())));
    }
    KDB_RETURN_IF_ERROR(runtime.Sleep(delay));
    const SteadyTime start = runtime.clock().Now();
    status = attempt();
    if (runtime.clock().Now() - start > kLongAttempt && ++fresh_starts <= kMaxFreshStarts) {
      end = runtime.clock().Now() + runtime.patience();
    }
  }
  return status;
}

}  // namespace kdb::migrate::follow
