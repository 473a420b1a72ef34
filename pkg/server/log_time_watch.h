// Log time that is ahead of the members' clocks, or in doubt (design 4): what the leader of a shard
// group tells people of it, and what it does for the next leader.
#pragma once

#include <atomic>
#include <string>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/server/proposer.h"

namespace kdb::server {

// Thread-safe.
class LogTimeWatch {
 public:
  // `proposer` outlives it.
  LogTimeWatch(Proposer& proposer, obs::Logger logger, obs::Registry& metrics);

  // Once a second.
  void Look();
  // For people; empty: log time is right, or this replica does not lead.
  std::string Trouble() const;

 private:
  void LookAtDoubt();
  std::string SetTrouble(std::string trouble);  // the one before

  Proposer& proposer_;
  const obs::Logger logger_;
  obs::Gauge& clock_skew_;
  obs::Gauge& ahead_;

  std::atomic<bool> in_doubt_ = false;

  mutable Mutex mu_;
  std::string trouble_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::server
