#include "operator/controller/stall_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "operator/tasks/diagnosis.h"
#include "pkg/base/log_trouble.h"

namespace kdb::controller {
namespace {

using std::chrono::nanoseconds;
using std::chrono::seconds;
using tasks::Scope;

constexpr seconds kUsualLimit{600};
// With the time between two passes, this stays below two minutes.
constexpr seconds kOutageLimit{100};
// Kubernetes itself ends a server that takes half an hour to start.
constexpr seconds kStartLimit{35 * 60};
// After a pull or a replay, a server needs a moment to answer and to find its leader.
constexpr seconds kAfterStart{30};
constexpr size_t kRememberedStates = 64;

bool LeaderHears(const Scope& scope, const tasks::Server& server) {
  const auto is_heard = [&](const shardpb::MemberStatus& member) {
    return member.id() == server.status->member_id() && member.active();
  };
  return std::ranges::any_of(scope.Group(server.gid), [&](const tasks::Server* leader) {
    return leader->Leads() && std::ranges::any_of(leader->status->progress(), is_heard);
  });
}

// A member catches up, which takes hours with much data. As long as it has a leader, it reports by
// itself if it gets stuck.
bool CopiesData(const Scope& scope) {
  return std::ranges::any_of(scope.servers, [&](const tasks::Server& server) {
    const kube::Object pod = scope.PodOf(server);
    return scope.Lag(server) && !scope.KeepsUp(server) && !server.IsQuarantined() &&
           !NamesTrouble(server.status->trouble(), kNoProgress) && pod != nullptr &&
           !kube::IsDeleting(*pod) && LeaderHears(scope, server);
  });
}

Condition AsWait(const tasks::Outcome& outcome) {
  Condition wait{"True", outcome.reason, outcome.message};
  if (!outcome.done()) wait.awaited = outcome.awaited;
  return wait;
}

}  // namespace

void ProgressClock::Note(const std::string& state, bool is_failure, nanoseconds now) {
  progressed_ += now - std::exchange(paused_, std::nullopt).value_or(now);
  if (std::exchange(state_, state) == state) return;
  entered_ = now;
  if (std::ranges::find(recent_, state) != recent_.end()) return;
  if (!is_failure || recent_.empty()) progressed_ = now;
  recent_.push_back(state);
  if (recent_.size() > kRememberedStates) recent_.pop_front();
}

void ProgressClock::Expire() { Renew(entered_ - std::chrono::years(1)); }

void StallWatch::FollowService(const Scope& scope, const Condition& available) {
  if (inherits_) {
    const std::string before =
        kube::TextAt(ConditionIn(scope.cluster.status, "Available"), "/reason");
    has_served_ =
        !before.empty() && before != "Creating" && before != "Hibernated" && before != "Standby";
  }
  const std::string_view status = available.status;
  const bool should_serve = scope.cluster.ProxiesWanted() > 0 && !scope.demoted;
  has_served_ = should_serve && (has_served_ || status == "True");
  if (!has_served_ || status != "False" || scope.cluster.paused) {
    outage_since_.reset();
  } else if (!outage_since_) {
    outage_since_ = scope.now;
  }
}

bool StallWatch::IsOverdue(const Scope& scope, const tasks::Awaited& awaited,
                           const ProgressClock& clock) {
  const nanoseconds still = clock.WithoutProgress(scope.now);
  if (awaited.limit) {
    if (clock.InState(scope.now) >= *awaited.limit) return true;
    if (*awaited.limit > kUsualLimit) return false;
  }
  const bool planned =
      std::chrono::milliseconds(scope.wall_millis - awaited.due_millis) < kUsualLimit;
  nanoseconds left = planned ? nanoseconds::max() : kUsualLimit - still;
  if (outage_since_) {
    left = std::min(left, kOutageLimit - std::min(still, scope.now - *outage_since_));
  }
  if (left > kAfterStart) return false;
  if (tasks::AnyPodIsStarting(scope)) starting_until_ = scope.now + kAfterStart;
  return left <= nanoseconds::zero() && (still >= kStartLimit || scope.now >= starting_until_);
}

std::optional<Condition> StallWatch::Judge(const Scope& scope, const Condition& wait,
                                           ProgressClock& clock) {
  if (!wait.awaited) {
    clock = {};
    return std::nullopt;
  }
  const tasks::Awaited& awaited = *wait.awaited;
  // Alerts know this name.
  const std::string reason = wait.reason == "Restarting" ? "RollStuck" : wait.reason;
  const bool has_cause = awaited.limit && *awaited.limit <= kUsualLimit;
  clock.Note(fmt::format("{} {} {}", reason, awaited.name, awaited.progress), has_cause, scope.now);
  // A new operator goes on from the status that the last one wrote.
  const kube::Json& before = ConditionIn(scope.cluster.status, "Stalled");
  if (inherits_ && kube::TextAt(before, "/reason") == reason &&
      kube::At<int64_t>(before, "/observedGeneration", 0) == scope.cluster.generation) {
    clock.Expire();
  }
  if (!awaited.limit && !outage_since_ && CopiesData(scope)) clock.Renew(scope.now);
  // A planned wait, or a long one within its limit, does not count against the next one.
  const bool planned = awaited.due_millis > scope.wall_millis && !outage_since_;
  if (planned || (awaited.limit && !has_cause)) clock.Pause(scope.now);
  if (!IsOverdue(scope, awaited, clock)) return std::nullopt;
  const std::string causes = has_cause ? "" : tasks::Diagnose(scope, awaited);
  return Condition{"True", reason, causes.empty() ? wait.message : wait.message + "; " + causes};
}

Condition StallWatch::Check(const Scope& scope, const Condition& ready, const Condition& available,
                            const tasks::Outcome& scaling, const tasks::Outcome& rotation) {
  inherits_ = generation_ == 0;
  if (std::exchange(generation_, scope.cluster.generation) != scope.cluster.generation) {
    health_ = scaling_ = rotation_ = {};
  }
  FollowService(scope, available);
  // Every clock must see every pass.
  for (const std::optional<Condition>& stalled :
       {Judge(scope, ready, health_), Judge(scope, AsWait(scaling), scaling_),
        Judge(scope, AsWait(rotation), rotation_)}) {
    if (stalled) return *stalled;
  }
  return {"False", "NoFailure", "no action is needed"};
}

}  // namespace kdb::controller
