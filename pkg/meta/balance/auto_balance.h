// Runs the balancer on meta's leader: it decides when to pause, words the verdicts, and turns them
// into commands for the log.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "pkg/balance/balancer.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/meta/balance/slot_rests.h"
#include "proto/meta.pb.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Thread-safe.
class AutoBalance {
 public:
  explicit AutoBalance(const balance::BalancerOptions& options) : options_(options) {}

  // A new leader has not seen what happened under other leaders.
  void StartOver();
  // Returns the command to log, if any. The leader calls it about twice a second.
  std::optional<metalog::Command> Step(const catalog::Catalog& catalog,
                                       std::span<const metapb::GroupUsage> reports, SteadyTime now);
  // It never shortens a pause.
  void Pause(SteadyTime until, const std::string& reason);
  metapb::BalanceStatus Status(const catalog::Catalog& catalog) const;

 private:
  std::optional<metalog::Command> LookLocked(const catalog::Catalog& catalog,
                                             std::span<const metapb::GroupUsage> reports,
                                             const shard::SlotMask& resting, SteadyTime now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const balance::BalancerOptions options_;

  mutable Mutex mu_;
  std::unique_ptr<SlotRests> rests_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<balance::Balancer> balancer_ ABSL_GUARDED_BY(mu_);  // null while it is off
  metapb::BalanceStatus status_ ABSL_GUARDED_BY(mu_);                 // of the last look
  SteadyTime paused_until_ ABSL_GUARDED_BY(mu_) = SteadyTime::min();
  std::string pause_reason_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::meta
