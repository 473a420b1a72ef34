// What a follower does with a leader's messages (3.5, 5.1).
#include <algorithm>

#include "pkg/base/check.h"
#include "pkg/raft/core.h"

namespace kdb::raft {
namespace {

// What a peer's decoder cannot know: entries follow (index, log_term) without a gap, terms do not
// decrease.
bool WellFormed(const Message& m) {
  Index index = m.index;
  Term term = m.log_term;
  for (const Entry& e : m.entries) {
    if (e.index != ++index || e.term < term || e.term > m.term) return false;
    term = e.term;
  }
  return true;
}

}  // namespace

// Only a leader sends these, and there is one per term.
bool Core::FollowSender(const Message& m) {
  if (role_ == Role::kLeader) return false;
  if (role_ != Role::kFollower || leader_ != m.from) BecomeFollower(term_, m.from);
  elapsed_ = passed_over_ = leaderless_terms_ = 0;
  return true;
}

// Whether a log with this entry differs from the committed part of this one. Terms never decrease
// along a log, which also says something about entries that were cut.
bool Core::Contradicts(Index index, Term term) const {
  if (index > log_.commit()) return false;
  const Index base = log_.first() - 1;
  return index < base ? term > log_.TermAt(base) : !log_.Matches(index, term);
}

Index Core::FirstContradiction(const Message& append) const {
  if (append.index > 0 && Contradicts(append.index, append.log_term)) return append.index;
  for (const Entry& e : append.entries) {
    if (e.index > log_.commit()) break;
    if (Contradicts(e.index, e.term)) return e.index;
  }
  return 0;
}

void Core::HandleAppend(Message m) {
  if (!WellFormed(m)) return;
  leader_commit_ = std::max(leader_commit_, m.commit);
  if (const Index index = FirstContradiction(m); index != 0) {
    // Only the sender's commit proves a loss. It may be deposed: this node's state can be from a
    // later term than its hard state, after a snapshot or a crash.
    if (index <= m.commit && contradicted_ == 0) contradicted_ = index;
    return;
  }
  // A delayed message must not be taken for a conflict.
  if (m.index < log_.commit()) return ReplyAppended(m.from, log_.commit());
  if (!log_.Matches(m.index, m.log_term)) return ReplyMismatch(m);
  Index matched = m.index + m.entries.size();
  log_.Merge(std::move(m.entries));
  log_.CommitTo(std::min(m.commit, matched));
  ReplyAppended(m.from, matched);
}

void Core::ReplyAppended(NodeId to, Index index) {
  Message reply = To(to, MessageType::kAppendReply);
  reply.index = index;
  // A new leader may hand over before its first heartbeat.
  if (health_.vitals().sickness == Sickness::kStuck) reply.vitals = health_.vitals();
  outbox_.Send(std::move(reply));
}

// The hint skips entries whose term the leader's log does not have there.
void Core::ReplyMismatch(const Message& m) {
  Message reply = To(m.from, MessageType::kAppendReply);
  reply.reject = true;
  reply.index = m.index;
  reply.hint_index = log_.LastAtOrBelow(std::min(m.index, log_.last()), m.log_term);
  reply.hint_term = log_.TermAt(reply.hint_index).value_or(0);
  outbox_.Send(std::move(reply));
}

void Core::HandleHeartbeat(const Message& m) {
  leader_commit_ = std::max(leader_commit_, m.index);
  if (!m.reject) caught_up_at_ = std::min(caught_up_at_, m.index);
  // The log ends below what was acknowledged: what is here is not to be trusted, and the reply
  // tells the leader. Not compared with persisted(): an acknowledgement may leave before Persisted
  // is called.
  bool intact = log_.last() >= m.hint_index;
  if (!intact && lost_ == 0) lost_ = m.hint_index;
  if (intact && m.commit <= m.hint_index) {
    log_.CommitTo(m.commit);
    if (m.conf_known) conf_known_ = std::max(conf_known_, m.commit);
  }
  Message reply = To(m.from, MessageType::kHeartbeatReply);
  reply.context = m.context;
  reply.hint_index = m.hint_index;
  reply.index = log_.last();
  reply.reject = !CanCampaign() || stalled_ || promises_.MayBeUnknown(time_);
  if (m.vitals) {
    best_peer_ = *m.vitals;
    reply.vitals = health_.vitals();
  }
  MakePromise(m, reply);
  outbox_.Send(std::move(reply));
}

void Core::HandleSnapshot(const Message& m) {
  if (Contradicts(m.snapshot.index, m.snapshot.term)) {
    if (contradicted_ == 0) contradicted_ = m.snapshot.index;
    return;
  }
  if (WantsSnapshot(m.snapshot)) {
    snapshot_ = m.snapshot;
    return;
  }
  if (m.snapshot.index > log_.commit()) log_.CommitTo(m.snapshot.index);
  ReplyAppended(m.from, log_.commit());
}

bool Core::WantsSnapshot(const SnapshotMeta& snapshot) const {
  return role_ != Role::kLeader && snapshot.index > log_.commit() &&
         !log_.Matches(snapshot.index, snapshot.term);
}

}  // namespace kdb::raft
