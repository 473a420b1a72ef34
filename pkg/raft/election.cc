// Elections (3.4, 3.6.1), with PreVote (9.6), stickiness (4.2.3) and forced ones by transfer
// (3.10).
#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/raft/conf_change.h"
#include "pkg/raft/core.h"

namespace kdb::raft {
namespace {

constexpr int kSlowVoterTimeouts = 16;

}  // namespace

// Also one that was removed, and a learner that others know to be promoted: it may have entries
// that the others lack, and cannot elect without (4.2.2). A configuration change that is committed
// and not in force could make this node count the wrong quorum.
bool Core::CanCampaign() const {
  const ConfState& conf = tracker_.conf();
  return role_ != Role::kLeader && !conf.voters.empty() &&
         (!IsLearner(conf, config_.id) || promoted_) && !log_.MayHaveConfChange(log_.commit());
}

// While another can. A member that is being removed is one of the others for a moment only.
bool Core::ShallNotLead() const { return cordoned_ || !StaysVoter(tracker_.conf(), config_.id); }

// A leader that stepped down would win again with its longer log, until another has appended.
bool Core::CampaignsLate() const {
  const Sickness sickness = health_.vitals().sickness;
  const bool stepped_down = stepped_down_in_ != 0 && log_.last_term() == stepped_down_in_;
  const bool sick = stepped_down || (sickness != Sickness::kNone && sickness != Sickness::kCutOff);
  return ShallNotLead() || (sick && !KDB_MUTANT(sick_member_campaigns_early));
}

bool Core::VoteIsDurable() const {
  return taken_.term == term_ && taken_.vote == vote_ && persisted_seq_ >= vote_seq_;
}

// For a leader, CheckQuorum ends this.
bool Core::HearsLeader() const {
  return role_ == Role::kLeader || (leader_ != kNoNode && elapsed_ < config_.election_ticks);
}

void Core::Campaign() { StartPreVote(); }

void Core::SetStalled(bool stalled) {
  stalled_ = stalled;
  if (role_ == Role::kLeader) MaybeStepDown();
}

void Core::SetCordoned(bool cordoned) {
  if (!std::exchange(cordoned_, cordoned) && cordoned) HandOverSoon();
}

void Core::SetDiskFull(bool full) {
  if (!std::exchange(disk_full_, full) && full) HandOverSoon();
}

// Neither term nor vote change: a node that cannot win disturbs nobody.
void Core::StartPreVote() {
  if (!CanCampaign() || PromiseForbidsCampaign()) return;
  if (KDB_MUTANT(no_pre_vote)) return StartElection(nullptr);
  BecomeFollower(term_, kNoNode);
  role_ = Role::kPreCandidate;
  tracker_.RecordVote(config_.id, true);
  RequestVotes(MessageType::kPreVote, term_ + 1, nullptr);
  Decide();
}

// The node's own vote counts once it is durable: CountSelfVote.
void Core::StartElection(const Message* transfer) {
  BecomeFollower(term_ + 1, kNoNode);
  role_ = Role::kCandidate;
  vote_ = config_.id;
  RequestVotes(MessageType::kVote, term_, transfer);
}

void Core::RequestVotes(MessageType type, Term term, const Message* transfer) {
  for (NodeId id : Members(tracker_.conf())) {
    if (id == config_.id || !IsVoter(tracker_.conf(), id)) continue;
    Message m = To(id, type);
    m.term = term;
    m.index = log_.last();
    m.log_term = log_.last_term();
    m.force = transfer != nullptr;
    if (m.force) m.lease_stamp = transfer->lease_stamp;
    outbox_.Send(std::move(m));
  }
}

void Core::CountSelfVote() {
  tracker_.RecordVote(config_.id, true);
  Decide();
}

void Core::Decide() {
  switch (tracker_.Tally()) {
    case VoteResult::kPending:
      return;
    case VoteResult::kLost:
      return BecomeFollower(term_, kNoNode);
    case VoteResult::kWon:
      return role_ == Role::kPreCandidate ? StartElection(nullptr) : BecomeLeader();
  }
}

// Learners vote, too: a candidate may know of their promotion before they do. A node that never had
// a configuration does not (design 3): it may stand in for a member that voted before it lost its
// directory.
void Core::HandleVoteRequest(const Message& m) {
  if (tracker_.conf().voters.empty()) return;
  promoted_ = IsLearner(tracker_.conf(), config_.id);
  bool pre = m.type == MessageType::kPreVote;
  bool free = vote_ == m.from || (vote_ == kNoNode && leader_ == kNoNode);
  bool grant = (pre ? m.term > term_ : free) && log_.IsUpToDate(m.index, m.log_term);
  Message reply = To(m.from, pre ? MessageType::kPreVoteReply : MessageType::kVoteReply);
  reply.reject = !grant;
  if (grant && pre) reply.term = m.term;
  // The leader is gone, and the asker lacks entries: this node need not wait for its own timeout.
  if (pre && m.term > term_ && !grant && role_ == Role::kFollower && !CampaignsLate()) {
    timeout_ = std::min(timeout_, elapsed_ + 1);
  }
  if (grant && !pre) {
    vote_ = m.from;
    elapsed_ = 0;
  }
  outbox_.Send(std::move(reply));
}

void Core::HandleVoteReply(const Message& m) {
  bool pre = m.type == MessageType::kPreVoteReply;
  if (KDB_MUTANT(pre_vote_is_a_vote) && role_ == Role::kCandidate) pre = false;
  if (role_ != (pre ? Role::kPreCandidate : Role::kCandidate)) return;
  // A grant for another pre-election than this one.
  if (pre && !m.reject && m.term != term_ + 1) return;
  tracker_.RecordVote(m.from, !m.reject);
  Decide();
}

// The leader has stopped and says that this node has everything: no PreVote, and no stickiness at
// the voters. Also when it is cordoned, which the leader does not know yet: the group would wait
// for nothing.
void Core::HandleTransferTo(const Message& m) {
  if (leader_ != kNoNode && leader_ != m.from) return;
  if (promises_.BindInTransfer(time_, m.term, m.lease_stamp)) return;
  if (!CanCampaign() || stalled_) return;
  StartElection(&m);
  // The election may need the vote of the slow disk that the leader yields for.
  const bool slow_voter =
      m.vitals && m.vitals->sickness != Sickness::kNone && m.vitals->delay.cause == Delay::kSync;
  if (slow_voter) timeout_ = kSlowVoterTimeouts * config_.election_ticks;
}

}  // namespace kdb::raft
