#include "pkg/raft/core.h"

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/mutant.h"

namespace kdb::raft {
namespace {

// No group holds so many elections while a member is away. A node that believed in any term would
// have none left to campaign in, and no other node either.
constexpr Term kMostTermsMissed = Term{1} << 32;
// After this many terms without a leader, each further term doubles the election timeout.
constexpr int kQuickTerms = 2;
constexpr int kMostTimeoutDoublings = 3;
// A voter may have to sync the new term and a mark before its vote.
constexpr int kSyncsPerVote = 3;
constexpr int kLongestVoteSync = 5;  // election timeouts

}  // namespace

Core::Core(const Config& config, const Initial& initial, LogView& log, Random random)
    : config_(config),
      random_(random),
      term_(initial.hard_state.term),
      vote_(initial.hard_state.vote),
      promises_(initial.promised_until),
      health_(config.health_unit),
      log_(log, initial.applied, initial.hard_state.commit, config_),
      tracker_(config_, initial.conf),
      taken_(initial.hard_state) {
  KDB_CHECK(config.id != kNoNode && config.election_ticks > 1);
  KDB_CHECK(log_.last_term() <= term_, "the log ends in term {}, the hard state says {}",
            log_.last_term(), term_);
  ResetElectionTimer();
}

void Core::ResetElectionTimer() {
  elapsed_ = vote_sync_ = 0;
  auto ticks = static_cast<uint64_t>(config_.election_ticks);
  timeout_ = static_cast<int>(ticks + random_.Uniform(ticks));
}

// The voters' disks may be as slow as this one. The remainder keeps the result random.
int Core::ElectionTimeout() const {
  if (!AwaitsSlowElection()) return timeout_;
  return std::max(timeout_, kSyncsPerVote * vote_sync_ + timeout_ % config_.election_ticks);
}

bool Core::AwaitsSlowElection() const {
  return kSyncsPerVote * vote_sync_ > config_.election_ticks &&
         !KDB_MUTANT(election_timeout_is_fixed);
}

void Core::Tick() {
  ++now_;
  TickHealth();
  if (role_ == Role::kLeader) {
    TickLeader();
  } else {
    TickFollower();
  }
}

void Core::TickHealth() {
  Health::Facts facts{
      .delay = delay_,
      .stalled = stalled_,
      .leads = role_ == Role::kLeader,
      .applied = log_.applied(),
      .could_apply = !disk_full_ && log_.applied() < std::min(log_.commit(), log_.persisted()),
      .best = best_peer_};
  if (facts.leads) {
    for (Progress& p : tracker_.members()) {
      if (now_ - p.vitals_at > 2 * static_cast<uint64_t>(config_.election_ticks)) p.vitals.reset();
    }
    const auto could_store = [this](const Progress& p) {
      if (!p.vitals || p.disk_full || p.state() == ProgressState::kSnapshot) return false;
      // A read that hung first hides a stalled log, which then shows only as `unfit`.
      return health_.IsQuick(*p.vitals) && !(p.unfit && p.vitals->sickness == Sickness::kStuck);
    };
    facts.best = BestBeside(config_.id);
    facts.replicated = tracker_.CommittedIndex();
    facts.could_commit =
        log_.commit() < log_.last() && tracker_.QuorumWithout(config_.id, could_store);
    facts.uncommitted_bytes = uncommitted_.bytes();
    facts.has_committed = log_.commit() > term_start_;
  }
  health_.Tick(time_, facts);
}

void Core::TickFollower() {
  // Nobody can answer a vote that has not left yet.
  const bool votes = leader_ == kNoNode && vote_ != kNoNode && !VoteIsDurable();
  if (votes && !KDB_MUTANT(vote_sync_is_timed)) {
    vote_sync_ = std::min(vote_sync_ + 1, kLongestVoteSync * config_.election_ticks);
    return;
  }
  if (++elapsed_ < ElectionTimeout() || PromiseForbidsCampaign()) return;
  // Whoever led is gone, also for those who do not campaign.
  leader_ = kNoNode;
  ResetElectionTimer();
  if (CampaignsLate() && ++passed_over_ <= kCordonPatience) return;
  StartPreVote();
}

void Core::TickLeader() {
  if (MaybeStepDown()) return;
  if (++elapsed_ >= config_.election_ticks) {
    elapsed_ = 0;
    if (!tracker_.TakeQuorumActive(config_.id)) {  // 6.2
      BecomeFollower(term_, kNoNode);
      return;
    }
    settled_ = true;
    RepeatSnapshots();
    for (Progress& p : tracker_.members()) p.EndPeriod(log_.last());
  }
  MarkOverdue();
  TickTransfer();
  MaybeHandOver();
  MaybeAnnounceChange();
  MaybeAutoLeave();
  if (CommittedInTerm() && reads_.has_waiting()) reads_.StartRound(ReadPoint());
  AllowRetries();
  SendToAll();
  SendHeartbeats(true);
  ConfirmReads();
}

Message Core::To(NodeId to, MessageType type) const {
  Message m;
  m.type = type;
  m.from = config_.id;
  m.to = to;
  m.term = term_;
  m.cordoned = cordoned_;
  m.disk_full = disk_full_;
  return m;
}

void Core::BecomeFollower(Term term, NodeId leader) {
  if (role_ == Role::kLeader) {
    FailReads();
    log_.ReleaseApply();
  }
  ResetElectionTimer();
  if (term_ != term) {
    term_ = term;
    vote_ = kNoNode;
    // Only a term's first timeout grows, because only that one waits for the voters' disks.
    leaderless_terms_ = std::min(leaderless_terms_ + 1, kQuickTerms + kMostTimeoutDoublings);
    if (leaderless_terms_ > kQuickTerms && !KDB_MUTANT(election_timeout_is_fixed)) {
      timeout_ <<= leaderless_terms_ - kQuickTerms;
    }
  }
  role_ = Role::kFollower;
  leader_ = leader;
  transferee_ = kNoNode;
  tracker_.ResetVotes();
  best_peer_ = kNoPeer;
}

void Core::Step(Message m) {
  if (m.to != config_.id || m.from == config_.id || m.from == kNoNode) return;
  if (AdmitTerm(m)) Dispatch(std::move(m));
}

// Whether the message is to be handled, in the term that this node has then (3.3).
bool Core::AdmitTerm(const Message& m) {
  if (m.term < term_) {
    AnswerStale(m);
    return false;
  }
  const bool vote_request = m.type == MessageType::kVote || m.type == MessageType::kPreVote;
  if (vote_request && PromiseForbidsVote(m)) return false;
  if (m.term == term_) return true;
  if (m.term - term_ > kMostTermsMissed) return false;
  // A server that hears of a leader ignores candidates, else a removed or partitioned server
  // disrupts (4.2.3).
  if (vote_request && !m.force && HearsLeader()) return false;
  // Pre-votes speak of a term that nobody is in yet (9.6). A rival must not cut a slow election
  // short.
  if (m.type == MessageType::kPreVote) return m.from == vote_ || !AwaitsSlowElection();
  if (m.type == MessageType::kPreVoteReply && !m.reject) return true;
  BecomeFollower(m.term, kNoNode);
  return true;
}

// The sender learns of the newer term: a deposed leader steps down, and a node that got ahead in
// term while it was cut off does not stay stuck when its peers ignore its candidacy.
void Core::AnswerStale(const Message& m) {
  switch (m.type) {
    case MessageType::kAppend:
    case MessageType::kHeartbeat:
    case MessageType::kSnapshot: {
      Message reply = To(m.from, MessageType::kAppendReply);
      reply.reject = true;
      outbox_.Send(std::move(reply));
      return;
    }
    case MessageType::kVote:
    case MessageType::kPreVote: {
      Message reply = To(m.from, m.type == MessageType::kVote ? MessageType::kVoteReply
                                                              : MessageType::kPreVoteReply);
      reply.reject = true;
      outbox_.Send(std::move(reply));
      return;
    }
    default:
      return;
  }
}

void Core::Dispatch(Message m) {
  switch (m.type) {
    case MessageType::kPreVote:
    case MessageType::kVote:
      return HandleVoteRequest(m);
    case MessageType::kPreVoteReply:
    case MessageType::kVoteReply:
      return HandleVoteReply(m);
    case MessageType::kAppend:
      return FollowSender(m) ? HandleAppend(std::move(m)) : void();
    case MessageType::kHeartbeat:
      return FollowSender(m) ? HandleHeartbeat(m) : void();
    case MessageType::kSnapshot:
      return FollowSender(m) ? HandleSnapshot(m) : void();
    case MessageType::kTransferTo:
      return HandleTransferTo(m);
    case MessageType::kAppendReply:
    case MessageType::kHeartbeatReply:
      break;
  }
  Progress* from = tracker_.Find(m.from);
  if (role_ != Role::kLeader || from == nullptr) return;
  from->cordoned = m.cordoned;
  from->disk_full = m.disk_full;
  if (m.vitals) {
    from->vitals = m.vitals;
    from->vitals_at = now_;
  }
  if (m.type == MessageType::kAppendReply) {
    HandleAppendReply(m, *from);
  } else {
    HandleHeartbeatReply(m, *from);
  }
}

RaftStatus Core::Status() const {
  RaftStatus s;
  s.id = config_.id;
  s.role = role_;
  s.leader = leader_;
  s.term = term_;
  s.vote = vote_;
  s.commit = log_.commit();
  s.applied = log_.applied();
  s.last_index = log_.last();
  s.persisted = log_.persisted();
  s.leader_commit = leader_commit_;
  s.caught_up = s.applied >= caught_up_at_;
  s.cordoned = cordoned_;
  s.vitals = health_.vitals();
  s.conf = tracker_.conf();
  if (role_ == Role::kLeader) {
    s.term_start = term_start_;
    s.transferee = transferee_;
    if (const Progress* successor = Successor()) s.successor = successor->id();
    for (const Progress& p : tracker_.members()) {
      const bool self = p.id() == config_.id;
      ProgressStatus& status = s.progress.emplace_back(p.Status());
      status.may_lead = self || TransferRefusal(p).empty();
      if (self) status.cordoned = cordoned_;
      if (self) status.disk_full = disk_full_;
      if (self) status.vitals = s.vitals;
    }
  }
  return s;
}

}  // namespace kdb::raft
