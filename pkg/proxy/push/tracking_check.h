// Finds out whether all shard groups are of a release that reports changed keys.
//
// A group that does not answer is trusted meanwhile, so that clients can cache the keys of the
// others. If it turns out to be too old, the caches that relied on it must end.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/routing/router.h"

namespace kdb::proxy {

// Not thread-safe: used on the router's thread.
class TrackingCheck {
 public:
  // Groups that have not answered after this long are trusted.
  static constexpr std::chrono::milliseconds kPatience{500};

  // `router` outlives it. `end_caches` is called when a trusted group turns out to be too old.
  TrackingCheck(routing::Router& router, std::function<void()> end_caches)
      : router_(router), end_caches_(std::move(end_caches)) {}

  // Calls `done`, now or later, with whether a client may track keys.
  void Check(Clock::Duration now, std::function<void(bool ok)> done);
  // Whether a check has passed, and no group has disproved it since.
  bool passed() const { return state_ != State::kUnknown; }
  // Whether some group takes writers (wire::Op::writer). The others then do within a second.
  bool names_writers() const { return names_writers_; }
  // Call it several times a second.
  void Turn(Clock::Duration now);
  // It sends no more questions, so that the router can become idle.
  void Stop();

 private:
  enum class State : uint8_t { kUnknown, kTrusted, kProven };

  void Ask();
  void OnReplies(const routing::GroupReplies& replies);
  bool KnowsOldGroup() const;
  void LookForWriters();
  void Settle(State state);

  routing::Router& router_;
  const std::function<void()> end_caches_;
  routing::ClientHandle order_;
  State state_ = State::kUnknown;
  bool names_writers_ = false;
  bool asking_ = false;
  bool stopped_ = false;
  std::vector<std::function<void(bool)>> waiters_;
  Clock::Duration waiting_since_{};  // of the oldest waiter
};

}  // namespace kdb::proxy
