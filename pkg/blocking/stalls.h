// Knows which shard groups do not answer, so that they do not hold up the queues of other groups.
// Only clients with keys in several groups connect those queues.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "pkg/blocking/shards.h"
#include "pkg/blocking/waiter.h"

namespace kdb::blocking {

// A group that takes longer to answer a turn counts as stalled, until that answer comes.
inline constexpr std::chrono::milliseconds kStallAfter{100};

// Not thread-safe.
class Stalls {
 public:
  // `shards` outlives it.
  explicit Stalls(const Shards& shards) : shards_(shards) {}

  // The try has a turn, and has just been sent to a group.
  void Watch(const TryRef& attempt, Clock::Duration now);
  // Any reply of a group ends its stall. If that is -TIMEOUT, the next turn finds it stalled again.
  void OnReply(Try& attempt);
  // Returns a waiter whose turn has had no reply for too long, or null.
  Waiter* TakeOverdue(Clock::Duration now);
  Clock::Duration next_due() const { return turns_.empty() ? kNever : turns_.front().first; }

  bool any() const { return !stalled_.empty(); }
  bool Has(uint64_t group) const;
  // Whether the request's first key is in a stalled group, and its key number `key` is not.
  bool BeginsStalled(const Request& request, size_t key) const { return Only(request, 0, key); }
  // The reverse.
  bool BeginsHealthy(const Request& request, size_t key) const { return Only(request, key, 0); }

 private:
  bool Only(const Request& request, size_t stalled_key, size_t healthy_key) const;

  const Shards& shards_;
  std::deque<std::pair<Clock::Duration, std::weak_ptr<Try>>> turns_;  // by when they stall
  std::map<uint64_t, std::weak_ptr<Try>> stalled_;  // the try that each group has not answered
};

}  // namespace kdb::blocking
