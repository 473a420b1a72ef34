#include "pkg/testing/sim/excuses/troubles.h"

namespace kdb::sim {
namespace {

bool BeganBefore(Troubles::Time began, const std::optional<Troubles::Time>& since) {
  return !since.has_value() || began < *since;
}

// A group forgets an outcome when the session expires, when the window of replies overflows, or
// when the group leaves the cluster. The limits of real servers are beyond the reach of a run.
bool MayForgetOutcomes(const Scenario& scenario) {
  const server::KvReplicaOptions real;
  const kv::Rules& rules = scenario.replica.shard.rules;
  return scenario.moves || scenario.has_short_sessions() ||
         rules.session_window_batches < real.shard.rules.session_window_batches ||
         rules.session_window_bytes < real.shard.rules.session_window_bytes;
}

// Without any fault, commands wait for a bank's locks, a copy's steps, a backup's mark, or the
// bursts of other clients in a slow cluster.
bool HasLongWaits(const Scenario& scenario) {
  return scenario.has_bank() || scenario.copies || scenario.backups || IsSlowCluster(scenario);
}

}  // namespace

bool Troubles::ExcusesSilence(const Scenario& scenario, Time began, std::string_view error) const {
  if (!error.starts_with("UNKNOWN ") && !error.starts_with("TIMEOUT ")) return false;
  if (Mentions(error, "no longer has the outcome")) return MayForgetOutcomes(scenario);
  const bool may_wait = WasHindered(began) || HasLongWaits(scenario);
  if (served_at < began + (may_wait ? Time(kCommandTime) : kUnhinderedTime)) return true;
  // Batches of a few ops can overload a healthy cluster.
  return spare.HadBacklogSince(began) && spare.Since(began) < kSpareTime;
}

bool Troubles::ExcusesSkew(const Scenario& scenario, Time began, std::string_view error) const {
  if (!scenario.Has(Fault::kClock) || !Mentions(error, "clocks")) return false;
  if (!BeganBefore(began, in_step_since)) look_again();
  return BeganBefore(began, in_step_since);
}

bool Troubles::ExcusesRefusal(const Scenario& scenario, Time began, std::string_view error) const {
  return ExcusesSkew(scenario, began, error) || (!scenario.rounds && Mentions(error, "CROSSSLOT "));
}

}  // namespace kdb::sim
