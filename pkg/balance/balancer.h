// Decides when a move is due. It has no clock and no thread: the caller shows it the cluster about
// once a second, and carries out the moves.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "pkg/balance/relief.h"
#include "pkg/balance/weights.h"
#include "pkg/base/clock.h"

namespace kdb::balance {

struct BalancerOptions {
  std::chrono::milliseconds after = std::chrono::minutes(10);  // of overload, before a move
  std::chrono::milliseconds rest = std::chrono::hours(6);      // of a slot that has moved
};

// A group is overloaded above this multiple of the mean, but never by less than a fifth of a core.
inline constexpr double kOverload = 1.2;

struct Verdict {
  enum class Kind { kTooSmall, kBalanced, kWatching, kMove, kUneven, kSlotTooHeavy };

  Kind kind = Kind::kBalanced;
  uint64_t gid = 0;            // the overloaded group
  Weight share = {};           // of that group, or of the slot that is too heavy
  shard::Slot slot = 0;        // with kSlotTooHeavy
  Relief relief = {};          // with kMove
  shard::SlotMask heavy = {};  // all heavy slots, with kMove
};

// Not thread-safe.
class Balancer {
 public:
  // `relieved` has the sources of earlier balancers' moves. This one has not seen their busy hours,
  // so it sheds no load onto them until it has watched for four times `options.rest`.
  explicit Balancer(const BalancerOptions& options, std::set<uint64_t> relieved = {})
      : options_(options), relieved_(std::move(relieved)) {}

  // No slot is moving, and the figures are fresh.
  Verdict Look(SteadyTime now, const Situation& situation);
  // The figures are not to be trusted for now. Every overload is timed anew.
  void Interrupt();

 private:
  void Record(SteadyTime now, const SlotWeights& measured);
  Verdict Relieve(const Situation& situation, const Shares& shares, uint64_t gid) const;
  bool WouldHaveOverloaded(const shard::PlannedMove& move, const shard::SlotGroups& owners,
                           double total_load, double limit) const;

  const BalancerOptions options_;
  std::set<uint64_t> relieved_;
  std::optional<SteadyTime> began_;
  std::optional<SteadyTime> looked_;  // since the last interruption
  SlotWeights smoothed_{};
  std::map<uint64_t, SteadyTime> overloaded_since_;
  std::deque<std::pair<SteadyTime, Shares>> history_;  // one for each `after`, the oldest first
};

}  // namespace kdb::balance
