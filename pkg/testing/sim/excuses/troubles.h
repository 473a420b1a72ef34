// Decides whether the guarantees allow a command's error, by the troubles that the cluster had
// while the command was under way.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string_view>

#include "pkg/testing/sim/excuses/spare_time.h"
#include "pkg/testing/sim/scenario.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

// Whether each message or each apply can take milliseconds, so that a burst of commands takes long.
inline bool IsSlowCluster(const Scenario& scenario) {
  return std::max<testing::SimLoop::Duration>(scenario.apply_delay, scenario.calm.max_delay) >
         std::chrono::milliseconds(1);
}

inline bool Mentions(std::string_view error, std::string_view text) {
  return error.find(text) != std::string_view::npos;
}

// TroubleWatch and LinkWatch fill it in. In a run without the first, the cluster has every trouble
// all the time.
struct Troubles {
  using Time = testing::SimLoop::Duration;

  // A command needs this much service if nothing hinders it.
  static constexpr std::chrono::milliseconds kUnhinderedTime{500};
  // Otherwise it needs this much: a dead proxy's locks last 2 s, and so may the search for a
  // leader.
  static constexpr std::chrono::seconds kCommandTime{2};
  // Between backlogs it needs more, because a backlog is seen only when a batch leaves it.
  static constexpr std::chrono::milliseconds kSpareTime{2500};

  // A fault, an outage or a slot migration can slow commands down until then.
  void NoteHindrance(Time until) { hindered_until = std::max(hindered_until, until); }
  // Locks and queues outlast their cause.
  bool WasHindered(Time began) const { return began < hindered_until + kSpareTime; }

  // "Commands see a failover or a restart of a kv server as a short delay, not as an error."
  // But "a busy or dead shard group delays only the connections that use it".
  bool ExcusesSilence(const Scenario& scenario, Time began, std::string_view error) const;
  // "Cross-shard transactions fail while the groups' clocks differ by over 2.5 s."
  bool ExcusesSkew(const Scenario& scenario, Time began, std::string_view error) const;
  // That, or a refusal by a proxy without cross-shard transactions. Such a command was not
  // executed.
  bool ExcusesRefusal(const Scenario& scenario, Time began, std::string_view error) const;
  // Any of these.
  bool Excuses(const Scenario& scenario, Time began, std::string_view error) const {
    return ExcusesSilence(scenario, began, error) || ExcusesRefusal(scenario, began, error);
  }

  // The newest time at which all shard groups served, and all proxies had had the time to find
  // the leaders.
  Time served_at{0};
  SpareTime spare;  // adds up the time in which they served without a backlog
  Time hindered_until{0};
  std::optional<Time> proxy_died_at;
  Time slowed_until{0};  // by the network's weather or a slow disk
  // Since then, the clocks and the log times of all shard groups have agreed.
  std::optional<Time> in_step_since;
  // Has the watches look at once. Log times may have parted since their last look.
  std::function<void()> look_again = [] {};
};

}  // namespace kdb::sim
