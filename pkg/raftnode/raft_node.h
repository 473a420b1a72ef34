// Drives one member of a Raft group: feeds the pure core, writes its log, sends its messages,
// applies what is committed.
//
// Roles are tasks on injected executors (threads in servers, one loop in simulation):
//   raft        the core and all of this class's state; a bounded mailbox
//   log         appends, syncs and cuts; all that arrived during one sync goes into the next
//   apply       the state machine
//   catch_up    reads of old entries for slow followers; notes the log's durable end
//   background  flushes, the log's next segment
// Durability: a proposal's result is given only after its entry was durable on a majority and
// applied here; that of a change of members once the change is in force.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/payload.h"
#include "pkg/datadir/paths.h"
#include "pkg/env/file_system.h"
#include "pkg/obs/metrics.h"
#include "pkg/raft/raft.h"
#include "pkg/raftnode/disk_watch.h"
#include "pkg/raftnode/group_room.h"
#include "pkg/raftnode/log_time_keeper.h"
#include "pkg/raftnode/state_machine.h"
#include "pkg/raftnode/transport.h"
#include "pkg/wal/wal.h"

namespace kdb::raftnode {

// How often the log's durable end is noted, if it has moved (wal::Wal::NoteEnd). Each time costs a
// sync beside those of the log.
inline constexpr std::chrono::milliseconds kNoteEndEvery{500};

struct Options {
  datadir::Paths paths;  // of the log, and of the note that there is one
  wal::Options wal;
  std::chrono::milliseconds tick{50};
  int election_ticks = 10;
  Clock::Duration election_timeout() const { return tick * election_ticks; }
  size_t max_outstanding = 4096;            // proposals and reads; beyond: RESOURCE_EXHAUSTED
  size_t log_cache_bytes = 32 << 20;        // newest entries kept in memory for sending
  size_t log_keep_bytes = 64 << 20;         // of applied and flushed entries, for slow followers
  size_t log_hold_bytes = size_t{4} << 30;  // at most, kept by a leader for members that lack it
  size_t log_absent_bytes = 0;              // of that, for members that are absent for long
  uint64_t log_hold_entries = 8 << 20;      // at most; each takes 24 bytes of memory
  size_t log_step_bytes = 1 << 20;          // the log is cut by at least so much at once
  size_t flush_log_bytes = 64 << 20;        // log since the last flush of the state machine
  std::chrono::seconds flush_interval{120};
  // A longer sync is a stall. A higher value also raises the thresholds of raft/health.h.
  std::chrono::milliseconds fsync_stall{1000};
  // Returns the age of the oldest unfinished table read. The raft role calls it at each tick.
  std::function<Clock::Duration()> oldest_read = {};
  LogTimeKeeper* log_time = nullptr;  // outlives the node; null: the group has no log time
  DiskLimits disk;                    // of the disk that the log is on
  // A leader answers reads without a round while a majority has promised not to vote. This relies
  // on the rates of the members' clocks (raft/lease.h).
  bool lease_reads = false;
  // The node applies what it knew to be committed, and its log can be read. It never votes,
  // campaigns, acknowledges or cuts its log.
  bool fenced = false;
  // The only voter of a group starts although its log has lost its end. Other members ignore it:
  // they may have lost a vote.
  bool accept_data_loss = false;
};

// Names the last entry of a log, or of the snapshot before an empty one.
struct LogEnd {
  raft::Index index = 0;
  raft::Term term = 0;
};

// Each runs one task at a time, as every Executor does: a role's state needs no lock, and a
// stopping node waits for one task of each.
struct Executors {
  Executor& raft;
  Executor& log;
  Executor& apply;
  Executor& catch_up;
  Executor& background;
};

// Callbacks on the raft role; must not block.
class Observer {
 public:
  virtual ~Observer() = default;
  // The log ended in so many bytes of a torn write, which were dropped. From Start itself.
  virtual void OnTornTail(uint64_t /*bytes*/) {}
  // Options::accept_data_loss let this loss pass. From Start itself.
  virtual void OnLossAccepted(const std::string& /*loss*/) {}
  // On every change of role, term or known leader.
  virtual void OnLeadership(raft::Role role, raft::Term term, raft::NodeId leader) = 0;
  // The leader has cut entries that this member needs: a snapshot of at least this index has to be
  // fetched and installed, before a start (pkg/snapshot/install.h). Repeated; nullopt: not any
  // more.
  virtual void OnSnapshotNeeded(std::optional<raft::Index> index) = 0;
  // A peer's wall clock, as it came with an answer (design 4: log time follows the median), and
  // the answer's anchor, which may be empty.
  virtual void OnPeerClock(raft::NodeId peer, int64_t wall_ms,
                           const raft::LogTimeReading& anchor) = 0;
  // The newest hash of a peer's state, with every answer that carries one.
  virtual void OnPeerHash(raft::NodeId, const raft::StateHash&) {}
  // A peer's running digest, with every answer to a heartbeat that carries one.
  virtual void OnPeerDigest(raft::NodeId, const raft::MemberDigest&) {}
  // A change of members is committed: it is in force from now on. Not called for what the state
  // machine held at the start.
  virtual void OnMembership(const Membership& membership) = 0;
  // A majority knows of the newest change for good. Until then the others may need those whom it
  // removed: as voters, or for an entry that nobody else has.
  virtual void OnMembershipKnown() = 0;
  // The disk fails in a way that the process must not survive (EIO, a failed sync, damage). Called
  // once.
  virtual void OnFatal(const absl::Status& status) = 0;
  // A disk stalls or is full, the leader has cut the entries that this member needs, or the member
  // makes no progress: it is not ready, for this reason. Empty: all is well again. `disk_full`: a
  // full disk is among the reasons.
  virtual void OnDegraded(const std::string& why, bool disk_full) = 0;
  // This member's cordon is in force or has ended; at once when it is lifted or has lapsed.
  virtual void OnCordon(bool /*cordoned*/) {}
  // This member's sickness has changed. Its readiness does not depend on that.
  virtual void OnSickness(const raft::Vitals&) {}
  // How full the disks are has changed. The node itself refuses proposals at kReserve alone: what
  // grows data, it cannot tell.
  virtual void OnDisk(const DiskStatus& disk) = 0;
};

// Runs on the apply or the raft role, never inside Propose; must not block.
// OK: the state machine's result. Errors, and what is known of the proposal:
// - FAILED_PRECONDITION: not leader; it will never be applied.
// - RESOURCE_EXHAUSTED: refused before the log (mailbox, uncommitted bytes, IsDiskFull); never
//   applied.
// - UNAVAILABLE: refused before the log (a transfer is under way, it waited for longer than an
//   election timeout, stopping); never applied.
// - ABORTED: leadership was lost after it was logged; unknown.
using ProposeDone = absl::AnyInvocable<void(absl::StatusOr<Payload>)>;
// Whether a refusal is that of a full disk, rather than of too much at once.
bool IsDiskFull(const absl::Status& status);
// OK: the state machine has applied all that was committed when the read began; runs on the apply
// or the raft role, errors on the raft role; must not block.
using ReadDone = absl::AnyInvocable<void(absl::Status)>;

// Runs on the catch-up role, or is dropped if the node stops first.
using EntriesDone = absl::AnyInvocable<void(absl::StatusOr<std::vector<raft::Entry>>)>;

// A change of members, and what it was judged by: it is logged by the leader of that term while
// those are the members, or not at all.
struct ConfProposal {
  raft::ConfChange change;
  raft::Term term = 0;
  raft::Index members_index = 0;  // Membership::index
};

class RaftNode {
 public:
  // Opens the log, checks it against the state machine (design 3: an applied entry is in the log,
  // or right before its start) and starts the roles. `birth`: the members of a group that has
  // applied nothing yet. DATA_LOSS: damage, or a log that was there once and is gone; the message
  // says what and what to do. Everything passed in outlives the node.
  static absl::StatusOr<std::unique_ptr<RaftNode>> Start(const Options& options, raft::NodeId id,
                                                         const Membership& birth, FileSystem& fs,
                                                         Executors executors, StateMachine& machine,
                                                         Transport& transport, Observer& observer,
                                                         const Clock& clock, Random random,
                                                         obs::Registry& metrics);

  // Stops the roles after what is running; marks the log cleanly. Pending callbacks get UNAVAILABLE
  // (reads) or ABORTED (proposals) on the caller's thread. Not to be called from a callback of the
  // node.
  virtual ~RaftNode() = default;

  // All thread-safe; none blocks.
  virtual void Propose(Payload data, ProposeDone done) = 0;
  // Logged by the leader of `term`, or not at all (FAILED_PRECONDITION): for what only that leader
  // may say.
  virtual void ProposeInTerm(raft::Term term, Payload data, ProposeDone done) = 0;
  // A linearizable read point (thesis 6.4). Concurrent calls share one round; a lease needs none.
  // FAILED_PRECONDITION: not leader.
  virtual void Read(ReadDone done) = 0;
  // OK, and an empty result: it is committed and the Observer was told; the state machine may not
  // have come to it. FAILED_PRECONDITION: not as ConfProposal says, or as raft::Raft says.
  virtual void ProposeConfChange(ConfProposal proposal, ProposeDone done) = 0;
  // OK when `target` leads (nullopt: whoever is taking over, or could best); else
  // FAILED_PRECONDITION or UNAVAILABLE (raft::Raft refuses), DEADLINE_EXCEEDED or ABORTED (it ended
  // otherwise).
  // With nullopt also OK on a node that does not lead: it has nothing to hand over. `done` runs on
  // the raft role.
  virtual void TransferLeader(std::optional<raft::NodeId> target,
                              absl::AnyInvocable<void(absl::Status)> done) = 0;
  virtual void Deliver(std::vector<raft::Message> messages) = 0;  // from peers
  virtual void ReportUnreachable(raft::NodeId peer) = 0;

  // Answers to the leader carry it from now on; index 0: none.
  virtual void TellStateHash(const raft::StateHash& hash) = 0;
  // Answers to the leader's heartbeats carry it from now on.
  virtual void TellDigest(const raft::MemberDigest& digest) = 0;

  // This member shall not lead for so long, as raft::Raft::SetCordoned says. The last call counts;
  // 0: it may.
  virtual void Cordon(Clock::Duration ttl) = 0;

  // For readers outside the group, such as backups. Reads entries of [lo, hi), with the limit and
  // the errors of wal::Wal::Read. The state machine has applied them, unless the node is fenced.
  virtual void ReadLog(raft::Index lo, raft::Index hi, size_t max_bytes, EntriesDone done) = 0;
  // As LogBudget::Keep.
  virtual void KeepLog(uint64_t reader, std::optional<raft::Index> after) = 0;

  // A copy, at most one tick old.
  virtual raft::RaftStatus Status() const = 0;
  // As old as Status.
  virtual LogEnd End() const = 0;
};

}  // namespace kdb::raftnode
