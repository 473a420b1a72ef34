// Finds the condition Stalled, which tells tools such as Helm and Flux to stop waiting. No wait
// lasts without progress for longer than its limit, whatever its reason.
#pragma once

#include <chrono>
#include <deque>
#include <optional>
#include <string>

#include "operator/controller/conditions.h"

namespace kdb::controller {

// Measures how long a series of waits has made no progress.
class ProgressClock {
 public:
  // `state` has the wait's reason, object and progress. Only a state that is new counts as
  // progress, so that two waits cannot take turns for ever. A failure never counts.
  void Note(const std::string& state, bool is_failure, std::chrono::nanoseconds now);
  // Counts the time up to now as progress.
  void Renew(std::chrono::nanoseconds now) { entered_ = progressed_ = now; }
  // Leaves the time until the next note out of the time without progress.
  void Pause(std::chrono::nanoseconds now) { paused_ = now; }
  // Makes the present state as old as any limit.
  void Expire();

  std::chrono::nanoseconds InState(std::chrono::nanoseconds now) const { return now - entered_; }
  std::chrono::nanoseconds WithoutProgress(std::chrono::nanoseconds now) const {
    return now - progressed_;
  }

 private:
  std::deque<std::string> recent_;
  std::string state_;
  std::chrono::nanoseconds entered_{0};
  std::chrono::nanoseconds progressed_{0};
  std::optional<std::chrono::nanoseconds> paused_;
};

// Remembers the waits of one cluster between its passes.
class StallWatch {
 public:
  Condition Check(const tasks::Scope& scope, const Condition& ready, const Condition& available,
                  const tasks::Outcome& scaling, const tasks::Outcome& rotation);

 private:
  void FollowService(const tasks::Scope& scope, const Condition& available);
  std::optional<Condition> Judge(const tasks::Scope& scope, const Condition& wait,
                                 ProgressClock& clock);
  bool IsOverdue(const tasks::Scope& scope, const tasks::Awaited& awaited,
                 const ProgressClock& clock);

  int64_t generation_ = 0;  // 0 before the first pass
  bool inherits_ = false;   // this is the first pass
  ProgressClock health_;
  ProgressClock scaling_;
  ProgressClock rotation_;   // of the CA
  bool has_served_ = false;  // since the last planned stop
  std::optional<std::chrono::nanoseconds> outage_since_;
  std::chrono::nanoseconds starting_until_{0};  // a pod that was starting may need until then
};

}  // namespace kdb::controller
