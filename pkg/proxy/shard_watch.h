// Whether any shard group serves this proxy, for /readyz: clients are better off with another proxy
// if this one reaches none.
#pragma once

#include <atomic>
#include <chrono>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/routing/router.h"

namespace kdb::proxy {

// When any group last answered any I/O thread. Times are monotonic. Thread-safe.
class ShardWatch {
 public:
  // An ordinary fail-over takes a second or two.
  static constexpr std::chrono::seconds kPatience{5};

  // Some group owns slots. Until then nothing is expected.
  void Expect(Clock::Duration now);
  void NoteAnswer(Clock::Duration now) { last_answer_.store(now); }
  Clock::Duration Silence(Clock::Duration now) const;
  // UNAVAILABLE: no group has answered for kPatience.
  absl::Status Check(Clock::Duration now) const;

 private:
  std::atomic<Clock::Duration> last_answer_{};  // zero: none is expected
};

// An I/O thread's part in it. On the router's executor.
class ShardProbe {
 public:
  static constexpr std::chrono::seconds kAskAfter{1};

  // Both outlive this. `asks`: when nobody has heard of any group for kAskAfter, this one asks all.
  ShardProbe(routing::Router& router, ShardWatch& watch, bool asks)
      : router_(router), watch_(watch), asks_(asks) {}

  // Several times a second.
  void Turn(Clock::Duration now);
  // Asks no more: the router is to become idle.
  void Stop();

 private:
  routing::Router& router_;
  ShardWatch& watch_;
  bool asks_;
  Clock::Duration asked_at_{};
  routing::ClientHandle order_;  // of the question under way
};

}  // namespace kdb::proxy
