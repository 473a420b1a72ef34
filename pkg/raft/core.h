// The protocol itself behind Raft (raft.h has the contract of each public method): roles, terms and
// what each message does. State with rules of its own lives in the collaborators below; each topic
// has its file: core.cc (terms, roles, ticks), election.cc, leader.cc, transfer.cc, follower.cc,
// reads.cc, lease.cc, membership.cc, ready.cc.
#pragma once

#include "pkg/raft/health.h"
#include "pkg/raft/lease.h"
#include "pkg/raft/log.h"
#include "pkg/raft/outbox.h"
#include "pkg/raft/raft.h"
#include "pkg/raft/read_index.h"
#include "pkg/raft/tracker.h"

namespace kdb::raft {

class Core {
 public:
  Core(const Config& config, const Initial& initial, LogView& log, Random random);

  // core.cc
  void Tick();
  void SetTime(Micros now) { time_ = now; }
  void SetDelay(Delay delay) { delay_ = delay; }
  void Step(Message m);
  RaftStatus Status() const;
  NodeId leader() const { return leader_; }
  Role role() const { return role_; }
  Term term() const { return term_; }
  Index commit() const { return log_.commit(); }
  Index lost() const { return lost_; }
  Index contradicted() const { return contradicted_; }
  Index conf_known() const { return ConfIsKnown() ? log_.commit() : conf_known_; }

  // election.cc
  void Campaign();
  void SetStalled(bool stalled);
  void SetCordoned(bool cordoned);
  void SetDiskFull(bool full);

  // leader.cc
  absl::StatusOr<Index> Propose(std::vector<Payload> data, Asked asked);
  void SendToAll();
  void EntriesReady();
  void ReportUnreachable(NodeId peer);

  // transfer.cc
  absl::Status TransferLeader(NodeId target);

  // reads.cc
  absl::Status ReadIndex(uint64_t context, Asked asked);
  void AskAll();

  // membership.cc
  absl::StatusOr<Index> ProposeConfChange(const ConfChange& change);
  ConfState ApplyConfChange(const ConfChange& change);

  // ready.cc
  bool HasReady() const;
  Ready TakeReady();
  void Persisted(uint64_t seq);
  void Applied(Index index);

 private:
  // core.cc
  bool AdmitTerm(const Message& m);
  void AnswerStale(const Message& m);
  void Dispatch(Message m);
  void BecomeFollower(Term term, NodeId leader);
  void ResetElectionTimer();
  int ElectionTimeout() const;
  bool AwaitsSlowElection() const;
  void TickHealth();
  void TickFollower();
  void TickLeader();
  Message To(NodeId to, MessageType type) const;

  // election.cc
  bool CanCampaign() const;
  bool ShallNotLead() const;
  bool CampaignsLate() const;
  bool VoteIsDurable() const;
  bool HearsLeader() const;
  void StartPreVote();
  // `transfer`: the kTransferTo that forces the election, or null.
  void StartElection(const Message* transfer);
  void RequestVotes(MessageType type, Term term, const Message* transfer);
  void CountSelfVote();
  void Decide();
  void HandleVoteRequest(const Message& m);
  void HandleVoteReply(const Message& m);
  void HandleTransferTo(const Message& m);

  // leader.cc
  void BecomeLeader();
  void AppendOwn(EntryType type, Payload data);
  bool CommittedInTerm() const { return log_.commit() >= term_start_; }
  void MaybeCommit();
  void DeferBeyondQuorum(Index first);
  bool WantsAppends() const;
  void SendAppends();
  void SendAppend(Progress& to);
  void SendSnapshot(Progress& to);
  void RepeatSnapshots();
  void AllowRetries();
  void SendHeartbeats(bool of_tick);
  void SendHeartbeat(const Progress& to, bool of_tick = false);
  void HandleAppendReply(const Message& m, Progress& from);
  void HandleHeartbeatReply(const Message& m, Progress& from);

  // transfer.cc
  // Why leadership must not be handed to the member now, as a format of its id, its match and the
  // last index; empty: it may.
  std::string_view TransferRefusal(const Progress& to) const;
  // nullptr: nobody could take over at once.
  const Progress* Successor() const;
  const Progress* SuccessorAmong(absl::FunctionRef<bool(const Progress&)> test) const;
  // The best figures of this leader and its possible successors, leaving out `member`.
  Vitals BestBeside(NodeId member) const;
  // True: this leader was stalled or cut off, and follows now.
  bool MaybeStepDown();
  void BeginTransfer(const Progress& to);
  void HandOverSoon();
  void MaybeHandOver();
  const Progress* PlannedSuccessor() const;
  void MaybeFinishTransfer(const Progress& from);
  void TickTransfer();

  // follower.cc
  bool FollowSender(const Message& m);
  bool Contradicts(Index index, Term term) const;
  // The first index of the append that Contradicts; 0: none.
  Index FirstContradiction(const Message& append) const;
  void HandleAppend(Message m);
  void HandleHeartbeat(const Message& m);
  void HandleSnapshot(const Message& m);
  bool WantsSnapshot(const SnapshotMeta& snapshot) const;
  void ReplyAppended(NodeId to, Index index);
  void ReplyMismatch(const Message& m);

  // reads.cc
  bool WantsReadRound() const;
  void MarkOverdue();
  Index ReadPoint() const;
  void SendReads();
  void ConfirmReads();
  void FailReads();

  // lease.cc
  void AskForPromise(Message& heartbeat) const;
  void MakePromise(const Message& heartbeat, Message& reply);
  void CountPromise(const Message& reply, Progress& from) const;
  void GiveUpLease();
  bool PromiseForbidsVote(const Message& request) const;
  bool PromiseForbidsCampaign() const;
  bool MayReadByLease() const;

  // membership.cc
  void Reconfigure(ConfState conf);
  bool ConfIsKnown() const;
  void MaybeAutoLeave();
  void HoldConfChange(Index committed_before);
  void MaybeAnnounceChange();

  // ready.cc
  HardState hard_state() const { return {term_, vote_, log_.commit()}; }

  const Config config_;
  Random random_;

  Term term_;
  NodeId vote_;
  Role role_ = Role::kFollower;
  NodeId leader_ = kNoNode;
  Index leader_commit_ = 0;
  Index caught_up_at_ = UINT64_MAX;  // see RaftStatus::caught_up
  bool stalled_ = false;
  bool cordoned_ = false;
  bool disk_full_ = false;
  bool promoted_ = false;  // a learner by its own log, and a voter by that of a candidate
  Index lost_ = 0;
  Index contradicted_ = 0;
  Index conf_known_ = 0;  // by what a leader said

  // In ticks. elapsed_: since the last word of a leader, or a leader's since its last CheckQuorum.
  uint64_t now_ = 0;
  int elapsed_ = 0;
  int timeout_ = 0;            // random in [election_ticks, 2 * election_ticks), or a multiple
  int passed_over_ = 0;        // timeouts without a leader that one who shall not lead let pass
  int vote_sync_ = 0;          // how long the timer has paused for this node's vote
  int leaderless_terms_ = 0;   // in a row
  uint64_t hand_over_at_ = 0;  // not before

  Micros time_ = 0;  // as of the last SetTime
  Promises promises_;

  Health health_;
  Delay delay_;
  Vitals best_peer_ = kNoPeer;  // as the leader last told
  Term stepped_down_in_ = 0;    // the last term in which MaybeStepDown did

  RaftLog log_;
  Tracker tracker_;
  Outbox outbox_;

  // A leader's.
  Index term_start_ = 0;   // of its no-op
  Index announced_ = 0;    // of the entry that announces the change that is held; 0: none yet
  uint64_t leave_at_ = 0;  // the joint configuration that this node is not to stay in; not before
  Window uncommitted_;
  uint64_t acks_ = 0;  // of appends, that advanced a match
  ReadRounds reads_;
  Asked asked_ = Asked::kAll;  // in the next round
  uint64_t marked_at_ = 0;     // the tick of the last MarkOverdue that did
  Index marked_last_ = 0;      // the log's last index then
  Index overdue_last_ = 0;     // and at the one before
  bool settled_ = false;       // it has led for an election timeout
  NodeId transferee_ = kNoNode;
  int transfer_elapsed_ = 0;
  Micros lease_given_up_ = 0;  // promises with stamps up to this one do not count

  // Of the next Ready.
  uint64_t seq_ = 0;       // of the last one taken
  uint64_t vote_seq_ = 0;  // of the last one that changed term or vote
  uint64_t persisted_seq_ = 0;
  HardState taken_;  // hard state as of the last one
  std::vector<ReadState> read_states_;
  std::vector<uint64_t> failed_reads_;
  std::optional<SnapshotMeta> snapshot_;
};

}  // namespace kdb::raft
