// The kinds of runs that are about wrong clocks (clock_run.h).
#pragma once

#include <string_view>

namespace kdb::sim {

enum class ClockCase {
  kNone,
  kSlowMember,  // a minority is an hour slow; after an idle time, the leader is away for a while
  kGroupAhead,  // one group's clocks are 0.05 to 3 s ahead, while faults go on and slots move
  kSteps,       // a minority's clocks step either way by up to a year, while faults go on
  kOutage,      // all machines restart or reboot, after seconds, an hour or a week
};
// In the order of ClockCase.
inline constexpr std::string_view kClockCaseNames[] = {"none", "slow-member", "group-ahead",
                                                       "steps", "outage"};

}  // namespace kdb::sim
