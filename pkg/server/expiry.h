// What the leader of a shard group ends by itself, with log entries: expired keys, and sessions
// that were silent for long.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/base/periodic.h"
#include "pkg/kv/shard_state.h"
#include "pkg/obs/log.h"
#include "pkg/server/expiry_pace.h"
#include "pkg/server/moves/slot_throttle.h"
#include "pkg/server/proposer.h"

namespace kdb::server {

struct ExpiryOptions {
  std::chrono::milliseconds keys_every{100};           // looks for expired ones
  std::chrono::milliseconds sessions_every{10'000};    // looks for silent ones
  std::chrono::milliseconds session_silence{600'000};  // design 4: at least 10 minutes
};

// Thread-safe.
class Expiry {
 public:
  // All outlive it.
  struct Parts {
    const kv::ShardState& state;
    size_t op_memory;  // this replica's setting
    Proposer& proposer;
    const SlotThrottle& throttle;
    Executor& executor;
    const Clock& clock;
    obs::Logger logger;
    std::function<bool()> leads;  // this replica
    // The state cannot be read.
    std::function<void(const absl::Status&)> on_fatal;
  };
  Expiry(const ExpiryOptions& options, const Parts& parts)
      : options_(options), parts_(parts), next_step_(parts.executor) {}

  // From now on it looks, while this replica leads.
  void Start();
  // Before a replica leads. Silence is counted anew: the last leader's clock is not ours.
  void StartLeading();
  // Waits for a look that is under way; no other begins. What was proposed still calls back.
  void Stop();

 private:
  // A session's newest batch, and since when it is that.
  struct SessionActivity {
    uint64_t last = 0;
    Clock::Duration since{};
  };

  void ExpireKeys();
  uint64_t BaseKeys() const;
  // Logs steps that delete up to `keys` keys, from slot `from` on.
  void LogRound(shard::Slot from, uint64_t keys);
  // Returns the callback for the last step of a round, which begins the next round.
  raftnode::ProposeDone AfterRound(uint64_t keys);
  void ExpireSessions();

  const ExpiryOptions options_;
  const Parts parts_;
  std::atomic<bool> expiring_ = false;  // a round is in the log, or the next one is due
  ExpiryPace pace_;                     // used on the executor
  GatedExecutor next_step_;

  Mutex mu_;
  std::map<uint64_t, SessionActivity> session_seen_ ABSL_GUARDED_BY(mu_);

  std::unique_ptr<Periodic> expire_keys_;
  std::unique_ptr<Periodic> expire_sessions_;
};

}  // namespace kdb::server
