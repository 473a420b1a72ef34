// The Raft consensus core (Ongaro: "Consensus: Bridging Theory and Practice", 2014; section numbers
// in this folder are the thesis's) as a pure, deterministic state machine: messages, ticks,
// proposals and "persisted" notices go in; entries to write, messages to send, committed entries
// and read states come out. No thread, clock, lock, file or logger; randomness is injected.
//
// The caller's loop:
//   1. feed inputs: Step, Tick, Propose, ReadIndex, TransferLeader, Persisted, Applied...
//   2. while HasReady(): take = TakeReady():
//      - send take.messages at once;
//      - hand take.entries and take.hard_state to the log. They are written in the order taken.
//        When all of it and of every earlier Ready is durable, send take.messages_after_persist
//        (those to the node itself do not exist), then call Persisted(take.seq). Later Readies may
//        be taken and written meanwhile; Persisted(n) covers all <= n. A Ready with nothing to
//        write counts too: it only waits its turn;
//      - call ApplyConfChange for each kConfChange of take.committed, before any other call;
//      - apply take.committed in order, then call Applied(index of the last).
// A leader so replicates while its own append is being synced; its own vote counts only once
// Persisted. `committed` holds only entries that are durable in the local log.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/random.h"
#include "pkg/raft/types.h"

namespace kdb::raft {

class Core;
class NodeInvariants;

enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

// The part of the log that this node has handed out and may need again. Owned by the driver, which
// adds a Ready's entries to it before the next call into Raft (so it contains entries that are not
// yet durable).
class LogView {
 public:
  virtual ~LogView() = default;
  virtual Index FirstIndex() const = 0;  // of the first entry kept; last + 1 when none
  virtual Index LastIndex() const = 0;
  // Term of an entry in [FirstIndex - 1, LastIndex]; nullopt outside. FirstIndex - 1 is the
  // compaction point.
  virtual std::optional<Term> TermAt(Index i) const = 0;
  // Entries of [lo, hi), at least one and then at most max_bytes by EntryBytes. UNAVAILABLE: being
  // read from disk; the driver calls EntriesReady when a retry makes sense.
  virtual absl::StatusOr<std::vector<Entry>> Entries(Index lo, Index hi,
                                                     size_t max_bytes) const = 0;
};

struct Config {
  NodeId id = kNoNode;
  // In ticks, at each of which a leader sends heartbeats. A follower campaigns after
  // [election_ticks, 2 * election_ticks) without a leader.
  int election_ticks = 10;
  size_t max_append_bytes = 1 << 20;   // of entries in one kAppend, or one entry
  size_t max_inflight_messages = 256;  // kAppend per follower not yet answered
  size_t max_inflight_bytes = 8 << 20;
  size_t max_uncommitted_bytes = 64 << 20;  // of proposals; beyond, Propose is RESOURCE_EXHAUSTED
  Index max_transfer_lag = 1024;            // entries that a transfer's target may lack
  size_t max_applying_bytes = 64 << 20;     // handed out as committed and not yet Applied
  // Leases (lease.h): how long this node withholds its vote after a heartbeat, in microseconds.
  // 0: it makes no promises, and as leader it asks for none.
  uint32_t lease_promise = 0;
  Micros health_unit = 1'000'000;  // scales the thresholds of health.h
};

// Election timeouts without a leader that a cordoned node leaves to the others: time for them to
// settle a split vote.
inline constexpr int kCordonPatience = 2;
// Nothing can be proposed during a transfer. A cordoned leader whose successor did not take over
// tries again after so many election timeouts since the last attempt began.
inline constexpr int kHandOverPause = 10;
// A member that answers, lacks entries and gets none for this many election timeouts is stuck.
inline constexpr int kStuckAfterTimeouts = 10;

// What the log and the state machine hold at start.
struct Initial {
  HardState hard_state;
  ConfState conf;  // as of `applied`
  Index applied = 0;
  Micros promised_until = 0;  // a promise from before the start may last until then
};

struct ReadState {
  uint64_t context = 0;   // as given to ReadIndex
  Index index = 0;        // the read is linearizable once this is applied
  bool by_lease = false;  // no follower was asked
};

struct Ready {
  uint64_t seq = 0;
  std::optional<HardState> hard_state;  // to be made durable when it changed
  // Entries, term or vote changed. A commit index alone need not be synced, unless messages wait
  // for it that say that a change of members is committed.
  bool must_sync = false;
  std::vector<Entry> entries;  // to append; entries[0].index supersedes all >= it
  std::vector<Message> messages;
  std::vector<Message> messages_after_persist;
  std::vector<Entry> committed;
  std::vector<ReadState> read_states;  // this node's own reads
  // Contexts whose leadership ended.
  std::vector<uint64_t> failed_reads;
  // A leader says: fetch a snapshot that covers at least this. Repeated until the log reaches it.
  // It is installed while no Raft has the log: the next one starts behind it.
  std::optional<SnapshotMeta> snapshot;
};

enum class ProgressState : uint8_t { kProbe, kReplicate, kSnapshot };  // etcd raft's terms

struct ProgressStatus {
  NodeId id = kNoNode;
  Index match = 0;
  Index next = 0;
  ProgressState state = ProgressState::kProbe;
  bool recent_active = false;  // heard of within the last election timeout, or the one before
  bool learner = false;
  size_t inflight_messages = 0;
  // Its durable index fell below what it acknowledged: not counted (design 3).
  bool suspect = false;
  bool cordoned = false;  // it shall not lead
  bool may_lead = false;  // it leads, or a transfer to it would not be refused
  bool disk_full = false;
  bool stuck = false;  // see kStuckAfterTimeouts; never while it fetches a snapshot
  Vitals vitals = {};  // empty without a recent report
};

struct RaftStatus {
  NodeId id = kNoNode;
  Role role = Role::kFollower;
  NodeId leader = kNoNode;
  Term term = 0;
  NodeId vote = kNoNode;
  Index commit = 0;
  Index applied = 0;
  Index last_index = 0;
  Index persisted = 0;
  Index leader_commit = 0;  // the highest that a leader has told; its log may be longer than ours
  // Since its start, it has found a leader that serves and applied what was committed by then.
  bool caught_up = false;
  bool cordoned = false;
  Vitals vitals = {};
  ConfState conf;
  // Leaders only.
  Index term_start = 0;  // committed: it knows all that was committed before it led
  NodeId transferee = kNoNode;
  NodeId successor = kNoNode;            // who could take over at once, and best
  std::vector<ProgressStatus> progress;  // by id
};

// The followers that a leader asks at once to confirm a read or to store entries. kQuorum: no more
// than it needs, of those that answered the last time. It waits for each of them until the next
// tick, or until AskAll (reads) or SendToAll (entries).
enum class Asked : uint8_t { kAll, kQuorum };

// Not thread-safe: one thread drives a group.
class Raft {
 public:
  // `log` outlives the object. CHECKs that `initial` agrees with it: bad data was refused by the
  // caller.
  Raft(const Config& config, const Initial& initial, LogView& log, Random random);
  ~Raft();

  void Tick();
  // Leases and health use the time; it never goes back. Before Step and ReadIndex, give a time that
  // was read after the message or the read arrived. Elsewhere an old time is safe.
  void SetTime(Micros now);
  // Any message from a peer, in any order, any number of times. Messages from unknown senders are
  // tolerated.
  void Step(Message m);

  // Appends entries to the log of the leader. The index of the first; the entry at that index may
  // still be overwritten: match by (index, term). FAILED_PRECONDITION: not leader. UNAVAILABLE: a
  // transfer is under way. RESOURCE_EXHAUSTED: max_uncommitted_bytes. Nothing was appended on
  // error.
  absl::StatusOr<Index> Propose(std::vector<Payload> data, Asked asked = Asked::kAll);
  // Sends the entries that Asked::kQuorum has kept from some followers.
  void SendToAll();
  // FAILED_PRECONDITION: not leader, a change is under way (logged and not yet in force), or the
  // change makes no sense in the present configuration (the message says what). More than one step:
  // the leader itself leaves the joint configuration once that is applied.
  absl::StatusOr<Index> ProposeConfChange(const ConfChange& change);
  // The change is in force from now on, whether or not the state machine can go on: a group whose
  // disks are full may still be moved to others. Returns the new configuration: the present one
  // when the change makes no sense in it, as in an empty configuration (a passive node's, which
  // only Initial fills).
  ConfState ApplyConfChange(const ConfChange& change);

  // Starts a linearizable read (6.4): a ReadState or a failed_reads with this context follows.
  // Under a lease it is in the next Ready. Contexts increase. FAILED_PRECONDITION: not leader.
  absl::Status ReadIndex(uint64_t context, Asked asked = Asked::kAll);
  // Those who were not asked are, too: the answer to a read takes long.
  void AskAll();

  // Hands leadership to `target` (3.10). FAILED_PRECONDITION with the reason: not leader, on its
  // way to another, or the target could not take over at once: not a voter, not heard of, lagging,
  // cordoned, or lost data. UNAVAILABLE: it could not for a moment, right after its start, with a
  // change of members to apply or on a disk that stalls. It is given up after an election timeout;
  // Status().transferee tells.
  absl::Status TransferLeader(NodeId target);
  // Campaigns at once, with PreVote. No-op for leaders, during a promise, and for learners that
  // nobody asked for a vote.
  void Campaign();
  // Gives the figure that the next ticks compare with those of the peers (health.h).
  void SetDelay(Delay delay);
  // A sync is overdue. A leader steps down if its followers can do better, or if its disk is full.
  // A follower campaigns late, and takes no transfer.
  void SetStalled(bool stalled);
  // This node shall not lead while another can: as leader it hands over to the best successor (not
  // for a full disk, if its own has room), as follower it lets kCordonPatience election timeouts
  // pass before it campaigns. One that is the only one who can lead does, and hands over as soon as
  // it is not.
  void SetCordoned(bool cordoned);
  // This node has no room for more data: as leader it hands over to a successor that has. Else it
  // leads and campaigns as ever, for the disks of a group fill up together.
  void SetDiskFull(bool full);

  bool HasReady() const;
  Ready TakeReady();
  void Persisted(uint64_t seq);
  void Applied(Index index);
  // Entries that were UNAVAILABLE may be there now: sends go on.
  void EntriesReady();
  // The peer's transport failed.
  void ReportUnreachable(NodeId peer);

  // An entry that this node acknowledged in its term, and that its log ends below: the disk has
  // lost what it said was durable, and nothing on it is to be trusted. For good; 0: none is known.
  Index lost() const;
  // An index at which this node and a leader have committed different entries: the group has lost
  // acknowledged writes. The node must stop and keep its log. 0: none is known.
  Index contradicted() const;
  // A majority knows for good of every change of members up to this index, as far as this node has
  // heard: nobody can need the votes of those whom they removed any more.
  Index conf_known() const;
  RaftStatus Status() const;
  NodeId leader() const;
  Role role() const;
  Term term() const;
  Index commit() const;

 private:
  void Verify();  // in debug builds, after every step

  std::unique_ptr<Core> core_;
  std::unique_ptr<NodeInvariants> invariants_;  // debug builds
};

}  // namespace kdb::raft
