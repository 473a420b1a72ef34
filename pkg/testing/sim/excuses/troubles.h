// Decides whether the guarantees allow a command's error, by the troubles that the cluster had
// while the command was under way.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

#include "pkg/testing/sim/excuses/spare_time.h"
#include "pkg/testing/sim/scenario.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

inline bool Mentions(std::string_view error, std::string_view text) {
  return error.find(text) != std::string_view::npos;
}

// TroubleWatch and LinkWatch fill it in. In a run without the first, the cluster has every trouble
// all the time.
struct Troubles {
  using Time = testing::SimLoop::Duration;

  // A command that began at `began` needs this much service: a dead proxy's locks last 2 s.
  static constexpr std::chrono::seconds kCommandTime{2};
  // Between backlogs it needs more, because a backlog is seen only when a batch leaves it.
  static constexpr std::chrono::milliseconds kSpareTime{2500};

  // "Commands see a failover or a restart of a kv server as a short delay, not as an error."
  // But "a busy or dead shard group delays only the connections that use it".
  bool ExcusesSilence(const Scenario& scenario, Time began, std::string_view error) const;
  // "A command that needs a higher version gets `-ERR ... is not available yet`."
  bool ExcusesUpgrade(Time began, std::string_view error) const;
  // "Cross-shard transactions fail while the groups' clocks differ by over 2.5 s."
  bool ExcusesSkew(const Scenario& scenario, Time began, std::string_view error) const;
  // The last two, for a command across groups. Such a command was not executed.
  bool ExcusesRefusal(const Scenario& scenario, Time began, std::string_view error) const;
  // Any of these.
  bool Excuses(const Scenario& scenario, Time began, std::string_view error) const {
    return ExcusesSilence(scenario, began, error) || ExcusesUpgrade(began, error) ||
           ExcusesRefusal(scenario, began, error);
  }

  // The newest time at which all shard groups served, and all proxies had had the time to find
  // the leaders.
  Time served_at{0};
  SpareTime spare;  // of such times
  // Since then, all shard groups have had one feature version, which has all commands. The
  // proxies have had the time to learn that.
  std::optional<Time> upgraded_since;
  // Since then, the clocks and the log times of all shard groups have agreed.
  std::optional<Time> in_step_since;
};

}  // namespace kdb::sim
