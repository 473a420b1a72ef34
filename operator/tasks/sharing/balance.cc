// Follows spec.shards.balance. Meta decides on the moves. It sees single restarts, but only the
// operator knows that more will follow.
#include <chrono>
#include <string>

#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// Each pass renews the pause. It outlasts a change of the operator, and then ends by itself.
constexpr std::chrono::milliseconds kBalancePause{60'000};

// Empty: meta may move slots.
std::string PauseText(const Scope& scope) {
  if (const RunningActivity* blocker = scope.activities.Blocker(Activity::kSlotMigration)) {
    return DescribeActivity(blocker->activity);
  }
  return scope.roster.chosen == scope.roster.core ? "" : "the number of groups is changing";
}

bool ShouldBalance(const api::Sharing& sharing, bool is_on) {
  if (sharing.balance == api::Balance::kAuto) return is_on || sharing.recorded_auto;
  return sharing.balance == api::Balance::kUnset && is_on && !sharing.recorded_auto;
}

}  // namespace

Outcome KeepBalance(Scope& scope) {
  const api::Sharing& sharing = scope.cluster.sharing;
  if (!scope.moves) return Done();  // meta has no leader, so nothing balances
  const bool is_on = scope.catalog->balance().on();
  const bool wanted = ShouldBalance(sharing, is_on);
  if (wanted && !is_on && !scope.floor.done()) return scope.floor;
  const std::string pause = wanted ? PauseText(scope) : "";
  if (wanted == is_on && pause.empty()) return Done();
  metapb::SetBalanceRequest request;
  if (wanted != is_on) request.set_on(wanted);
  if (!pause.empty()) {
    request.set_pause_ms(kBalancePause.count());
    request.set_pause_reason(pause);
  }
  const absl::Status status = scope.database.SetBalance(request);
  if (!status.ok()) return Retry("MetaUnavailable", status);
  if (wanted == is_on) return Done();
  return Deferred("SettingBalance",
                  wanted ? "turning the balancer on" : "turning the balancer off");
}

}  // namespace kdb::tasks
