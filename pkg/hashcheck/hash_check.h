// The group's hash check: once in a while all replicas hash their state as of one log entry, the
// leader compares, and the log says what a majority has. A replica that has something else is
// damaged in a way that no checksum shows: it must not serve any more.
//
//   leader    logs a check, an entry that changes no data
//   replicas  apply it, hash a snapshot of that moment in small steps, and send (index, digest)
//             along with their answers
//   leader    logs a verdict (index, digest) when voters that make a quorum agree
//   replicas  apply it; one whose digest is another reports the damage
//
// The leader is judged like all others. Without a quorum that agrees nobody is: which is right is
// not known.
//
// A check covers the range that the state names (hash_range.h). The checks of a cycle cover the
// whole state, and the leader rests between them.
//
// A snapshot keeps on the disk what is overwritten and deleted meanwhile: a replica whose disk
// fills up hashes nothing, and no verdict is about it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "pkg/base/clock.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/hashcheck/hash_listener.h"
#include "pkg/hashcheck/hash_report.h"
#include "pkg/hashcheck/state_hasher.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/raft/raft.h"
#include "pkg/raft/types.h"

namespace kdb::hashcheck {

struct HashCheckOptions {
  // From the end of a cycle to the next one. 0: no checks.
  std::chrono::milliseconds every{3'600'000};
  uint64_t bytes_per_second = 16 << 20;  // hashed; 0: no limit
  uint64_t range_bytes = 256 << 20;
};

// Thread-safe.
class HashCheck final : public HashListener {
 public:
  // So often, tell the newest hash to the leader, and call Lead on one.
  static constexpr std::chrono::seconds kLookEvery{1};
  // Within a cycle, the leader rests this many times as long as its scan took.
  static constexpr int kRestFactor = 9;

  // What it needs of its replica; called from several threads, not after the destructor.
  struct Links {
    // Logs the verdict, or without one a check; what becomes of the entry is told to `done`.
    std::function<void(const std::optional<raft::StateHash>& verdict,
                       std::function<void(bool)> done)>
        propose;
    // This replica is damaged, or its disk, or it differs from the group.
    std::function<void(const absl::Status&)> on_damage;
  };

  // `executor`, a background role, and `clock` outlive it.
  HashCheck(const HashCheckOptions& options, Executor& executor, const Clock& clock,
            obs::Logger logger, obs::Registry& metrics, Links links);
  // Nothing is hashed any more; waits for a step. Not to be called from one of the links.
  void Stop();

  // Apply thread.
  void OnHashPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) override;
  void OnHashVerdict(const raft::StateHash& verdict) override;
  void OnReportPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) override;

  // Returns how far the newest check on demand has come. It takes no part in verdicts.
  HashReport::Result NewestReport() { return report_.Newest(); }

  // Whether this replica's disk has room, which it has at first. Without, the scan that is under
  // way ends, none begins, and a leader logs no check.
  void SetRoom(bool room);

  // Of this replica's state, to be sent along with its answers; index 0: none.
  raft::StateHash Newest();

  // For the leader. What a member's answer carried.
  void OnPeerHash(raft::NodeId peer, const raft::StateHash& hash);
  // Every now and then on a leader: begins a check, or judges the one that is open.
  void Lead(const raft::RaftStatus& status);
  // Returns the range for the next check. If this replica has not hashed the newest range of
  // `state`, that range is repeated. Errors are those of ReadHashRange.
  absl::StatusOr<HashRange> NextRange(const storage::Reader& state);
  // No longer a leader: forgets the members' hashes.
  void StopLeading();

 private:
  struct Scan {
    raft::Index index;
    std::unique_ptr<storage::Snapshot> snapshot;
    Clock::Duration began;
    StateHasher hasher = {};
  };

  void Begin(const std::shared_ptr<Scan>& scan);
  void Step(const std::shared_ptr<Scan>& scan);
  void Finish(const Scan& scan);
  void GiveUp(const Scan& scan, const absl::Status& why);
  // Returns the time from the end of the last scan to the next check.
  Clock::Duration PauseLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // OK: as the verdict says, as far as both are known. DATA_LOSS: not so.
  absl::Status CompareLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // What is to be logged as the verdict; nullopt: not known yet.
  std::optional<raft::StateHash> JudgeLocked(const raft::RaftStatus& status)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  // Some member's state is not as this one's was at its newest point.
  bool DifferLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void GiveUpLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const HashCheckOptions options_;
  const Clock& clock_;
  const obs::Logger logger_;
  const Links links_;
  obs::Counter& agreed_;
  obs::Counter& cycles_;
  obs::Counter& undecided_;
  obs::Gauge& checked_index_;

  Mutex mu_;
  // Shared with its next step. Only the newest point is hashed: it ends the scan of an older one.
  std::shared_ptr<Scan> scan_ ABSL_GUARDED_BY(mu_);
  bool room_ ABSL_GUARDED_BY(mu_) = true;          // without, there is no scan
  raft::StateHash own_ ABSL_GUARDED_BY(mu_);       // the newest
  raft::StateHash verdict_ ABSL_GUARDED_BY(mu_);   // the newest; its point may not be hashed yet
  Clock::Duration last_end_ ABSL_GUARDED_BY(mu_);  // of a scan
  raft::Index judged_ ABSL_GUARDED_BY(mu_) = 0;    // up to this point nothing is left to judge
  // Where the newest range ended, if this replica hashed it. Empty: the cycle is over.
  std::optional<std::string> next_start_ ABSL_GUARDED_BY(mu_);
  Clock::Duration scan_time_ ABSL_GUARDED_BY(mu_){0};  // of that range
  // A leader's.
  std::map<raft::NodeId, raft::StateHash> peers_ ABSL_GUARDED_BY(mu_);
  bool proposing_ ABSL_GUARDED_BY(mu_) = false;

  HashReport report_;
  GatedExecutor role_;
};

}  // namespace kdb::hashcheck
