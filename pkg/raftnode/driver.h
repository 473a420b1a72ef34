// The raft role: feeds the core with what the mailbox holds and carries out what it says, many
// inputs per Ready.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/raftnode/append_pacer.h"
#include "pkg/raftnode/applier.h"
#include "pkg/raftnode/committed_feed.h"
#include "pkg/raftnode/delay_meter.h"
#include "pkg/raftnode/log_cache.h"
#include "pkg/raftnode/log_writer.h"
#include "pkg/raftnode/mailbox.h"
#include "pkg/raftnode/maintenance.h"
#include "pkg/raftnode/node_metrics.h"
#include "pkg/raftnode/peer_sender.h"
#include "pkg/raftnode/progress_watch.h"
#include "pkg/raftnode/proposals.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/raftnode/read_queue.h"
#include "pkg/raftnode/role_events.h"
#include "pkg/raftnode/start_check.h"
#include "pkg/raftnode/transfer_tracker.h"

namespace kdb::raftnode {

// Committed and not yet applied: beyond, the core hands out no more (but before a change of
// members) and the leader takes no more proposals.
inline constexpr size_t kMaxApplyQueueBytes = 32 << 20;

class Driver final : private RoleEvents {
 public:
  // Borrowed; all outlive the driver.
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): Executors is nothing but references
  struct Parts {
    Options options;
    raft::NodeId id = raft::kNoNode;
    FileSystem& fs;
    Executors executors;
    StateMachine& machine;
    Transport& transport;
    Observer& observer;
    const Clock& clock;
    obs::Registry& metrics;
  };
  // `log` is open and agrees with `start`.
  Driver(const Parts& parts, std::unique_ptr<wal::Wal> log, const wal::Recovered& recovered,
         const StartPoint& start, Random random);
  // Stops all roles and answers all that waits.
  ~Driver() override;

  // Thread-safe.
  Mailbox& mailbox() { return mailbox_; }
  Admission& admission() { return admission_; }
  const NodeMetrics& metrics() const { return metrics_; }
  void Cordon(Clock::Duration ttl);
  void ReadLog(raft::Index lo, raft::Index hi, size_t max_bytes, EntriesDone done);
  void KeepLog(uint64_t reader, std::optional<raft::Index> after);
  void TellStateHash(const raft::StateHash& hash) { sender_.SetStateHash(hash); }
  void TellDigest(const raft::MemberDigest& digest) { sender_.SetDigest(digest); }
  raft::RaftStatus Status() const;
  LogEnd End() const;

  void Start();

 private:
  // RoleEvents, from any role: posted to this one.
  void OnPersisted() override;
  void OnApplied(raft::Index index) override;
  void OnTrouble(Trouble trouble, std::string why) override;
  void OnDiskLevel(DiskLevel level, std::string text) override;
  void OnFlushed(absl::StatusOr<raft::Index> persisted) override;
  void OnFailed(absl::Status status) override;
  void PostEvent(Task event);
  void ReadDisk(const LogCache::DiskRead& request);
  // Catch-up role. It repeats itself.
  void NoteLogEnd();

  // All below: raft role.
  void Drain();
  void Refuse(Inbox inbox, const absl::Status& why);
  void Step(std::vector<raft::Message> messages);
  void NoteClocks(const raft::Message& m);
  void Propose(std::vector<Proposal> proposals);
  void ProposeRun(std::vector<Proposal> run);
  void ProposeConfChange(Proposal proposal);
  void WatchDeferred();
  // Why nothing can be proposed for want of room; nullptr: there is some.
  const std::string* LacksRoom() const;
  absl::Status MayPropose() const;
  void Refuse(Proposal& proposal, const absl::Status& why);

  void ProcessReady();
  // True: there was nothing to wait for.
  bool Persist(raft::Ready& ready);
  bool WaitsForOwnLog() const;
  void WatchReads();
  void NeedSnapshot(raft::Index index);
  void NoteLeadership();
  void NoteElection();

  bool TakesPart() const;
  void Tick();
  void Found();
  void NotePersisted();
  void NoteApplied();
  void CheckNothingLost();
  void CheckProgress();
  void MeasureDelay(Clock::Duration now, Clock::Duration late);
  void CheckStall(Clock::Duration now);
  void CheckCordon(Clock::Duration now);
  void CheckRoom();
  void Cut(raft::Index index);
  void SetTrouble(Trouble trouble, const std::string& why);
  void Fail(const absl::Status& status);
  void FailPending(const absl::Status& proposals, const absl::Status& others);
  void Publish();

  const Options options_;
  const Clock& clock_;
  Observer& observer_;
  const std::unique_ptr<wal::Wal> log_;
  const NodeMetrics metrics_;
  Admission admission_;
  PeerSender sender_;

  GatedExecutor raft_role_;
  GatedExecutor log_role_;
  GatedExecutor apply_role_;
  GatedExecutor catch_up_role_;
  GatedExecutor background_role_;

  Mailbox mailbox_;
  LogCache cache_;
  LogWriter writer_;
  Applier applier_;
  Maintenance maintenance_;
  raft::Raft raft_;
  Proposals proposals_;
  AppendPacer pacer_;
  bool watching_deferred_ = false;
  raft::Index acknowledged_ = 0;  // the highest index that any follower has acknowledged
  ReadQueue reads_;
  bool watching_reads_ = false;
  TransferTracker transfers_;
  ProgressWatch progress_;
  DelayMeter delays_;
  // What the core was told last.
  uint64_t noted_persisted_ = 0;
  raft::Index noted_applied_;
  CommittedFeed feed_;

  struct Leadership {
    raft::Role role = raft::Role::kFollower;
    raft::Term term = 0;
    raft::NodeId leader = raft::kNoNode;
    friend bool operator==(const Leadership&, const Leadership&) = default;
  };
  Leadership leadership_;
  Clock::Duration leader_since_{0};  // it is known, or none is
  std::map<Trouble, std::string> troubles_;
  GroupRoom room_;
  Clock::Duration next_tick_{0};
  Clock::Duration backlog_until_{0};  // messages may have waited through a late tick
  int founding_ticks_;                // left for Found
  raft::Index snapshot_needed_ = 0;   // of at least this index; 0: none is
  raft::Sickness sickness_ = raft::Sickness::kNone;
  bool stalled_ = false;
  Clock::Duration cordoned_until_{0};
  bool cordoned_ = false;
  bool failed_ = false;

  mutable Mutex status_mu_;
  raft::RaftStatus status_ ABSL_GUARDED_BY(status_mu_);
  LogEnd end_ ABSL_GUARDED_BY(status_mu_);
};

}  // namespace kdb::raftnode
