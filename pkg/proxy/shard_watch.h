// Tracks which shard groups answer this proxy, for /readyz. Clients are better off with another
// proxy if this one reaches no group, or misses a group that another proxy reaches.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/log.h"
#include "pkg/routing/router.h"
#include "pkg/shard/slot_table.h"

namespace kdb::proxy {

// Times are monotonic. Thread-safe.
class ShardWatch {
 public:
  // An ordinary failover takes a second or two.
  static constexpr std::chrono::seconds kPatience{5};

  explicit ShardWatch(obs::Logger logger) : logger_(std::move(logger)) {}

  // Expects answers from the groups that own slots and are not abandoned.
  void SetCatalog(const shard::SlotTable& table, Clock::Duration now);
  // Records the groups that have answered an I/O thread, possibly none. Updates cut_off(), and logs
  // each group that turns silent or returns.
  void NoteAnswers(std::span<const uint64_t> gids, Clock::Duration now);
  // Every group has answered some other proxy at or after `time`. Empty: no proxy is known to.
  void NoteOtherReachedAll(std::optional<Clock::Duration> time);

  // The longest silence of any group.
  Clock::Duration Silence(Clock::Duration now) const;
  // Whether every group has answered at least once.
  bool HasHeardAll() const;
  // Whether a group is silent here, but answers another proxy.
  bool cut_off() const { return cut_off_.load(std::memory_order_relaxed); }
  // UNAVAILABLE: no group has answered for kPatience, or this proxy is cut off.
  absl::Status Check(Clock::Duration now) const;

 private:
  struct Group {
    Clock::Duration last_answer{};  // until `heard`, the time at which the group got slots
    std::string leader;             // its address in the catalog; may be empty
    bool heard = false;
    bool logged = false;
  };

  static std::string Describe(uint64_t gid, const Group& group, Clock::Duration now);
  bool AnswersOthersLocked(const Group& group, Clock::Duration now) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const obs::Logger logger_;
  std::atomic<bool> cut_off_ = false;

  mutable Mutex mu_;
  std::map<uint64_t, Group> groups_ ABSL_GUARDED_BY(mu_);
  std::optional<Clock::Duration> other_reached_all_ ABSL_GUARDED_BY(mu_);
};

// An I/O thread's part in it. On the router's executor.
class ShardProbe {
 public:
  static constexpr std::chrono::seconds kAskAfter{1};

  // Both outlive this. `asks`: this probe asks all groups when one is silent for kAskAfter.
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
