// Replication (3.5), pipelined and flow-controlled (10.2.2), and commitment (3.6.2).
#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/raft/conf_change.h"
#include "pkg/raft/core.h"

namespace kdb::raft {

// The no-op commits what earlier terms left behind and lets reads begin (6.4).
void Core::BecomeLeader() {
  role_ = Role::kLeader;
  leader_ = config_.id;
  elapsed_ = passed_over_ = leaderless_terms_ = 0;
  transferee_ = kNoNode;
  settled_ = false;
  marked_last_ = overdue_last_ = 0;
  tracker_.Reset(log_.last() + 1);
  uncommitted_.Clear();
  reads_ = {};
  term_start_ = log_.last() + 1;
  caught_up_at_ = std::min(caught_up_at_, term_start_);
  AppendOwn(EntryType::kNormal, {});
}

void Core::AppendOwn(EntryType type, Payload data) {
  log_.Append({log_.last() + 1, term_, type, std::move(data)});
  const Index durable = KDB_MUTANT(leader_counts_before_sync) ? log_.last() : log_.persisted();
  if (Progress* self = tracker_.Find(config_.id)) self->SetSelf(durable, log_.last());
}

absl::StatusOr<Index> Core::Propose(std::vector<Payload> data, Asked asked) {
  if (role_ != Role::kLeader) return absl::FailedPreconditionError("not the leader");
  if (transferee_ != kNoNode) {
    return absl::UnavailableError(
        fmt::format("leadership is being handed to node {}", transferee_));
  }
  if (data.empty()) return absl::InvalidArgumentError("nothing proposed");
  size_t bytes = 0;
  for (const Payload& p : data) bytes += p.size() + kEntryOverhead;
  // One proposal is let through however large, else it could never be.
  if (uncommitted_.bytes() > 0 && uncommitted_.bytes() + bytes > config_.max_uncommitted_bytes) {
    return absl::ResourceExhaustedError("too much is not yet committed");
  }
  Index first = log_.last() + 1;
  for (Payload& p : data) AppendOwn(EntryType::kNormal, std::move(p));
  uncommitted_.Add(log_.last(), bytes);
  asked == Asked::kQuorum ? DeferBeyondQuorum(first) : SendToAll();
  return first;
}

// A member that is catching up is not slowed down.
void Core::DeferBeyondQuorum(Index first) {
  const std::vector<NodeId> quorum = tracker_.QuickestQuorumWith(config_.id);
  for (Progress& p : tracker_.members()) {
    const bool needed = quorum.empty() || std::ranges::count(quorum, p.id()) > 0;
    p.deferred = !needed && (p.deferred || p.next() == first);
  }
}

void Core::SendToAll() {
  for (Progress& p : tracker_.members()) p.deferred = false;
}

// Entries of earlier terms are committed only by one of the own term behind them (3.6.2).
void Core::MaybeCommit() {
  const Index before = log_.commit();
  const Index index = tracker_.CommittedIndex();
  if (index < term_start_ && !KDB_MUTANT(commit_old_term_by_counting)) return;
  if (!log_.CommitTo(index)) return;
  uncommitted_.FreeTo(index);
  HoldConfChange(before);
  if (before < overdue_last_) ConfirmReads();
}

bool Core::WantsAppends() const {
  if (role_ != Role::kLeader) return false;
  for (const Progress& p : tracker_.members()) {
    if (p.id() != config_.id && p.WantsAppend(log_.last())) return true;
  }
  return false;
}

// Called once per Ready, so that everything proposed since the last one travels together.
void Core::SendAppends() {
  if (role_ != Role::kLeader) return;
  for (Progress& p : tracker_.members()) {
    if (p.id() == config_.id) continue;
    while (p.WantsAppend(log_.last())) SendAppend(p);
  }
}

void Core::SendAppend(Progress& to) {
  Index previous = to.next() - 1;
  std::optional<Term> previous_term = log_.TermAt(previous);
  if (!previous_term.has_value()) return SendSnapshot(to);
  Message m = To(to.id(), MessageType::kAppend);
  m.index = previous;
  m.log_term = *previous_term;
  m.commit = log_.commit();
  if (to.MaySendEntries(log_.last())) {
    auto entries = log_.Entries(to.next(), config_.max_append_bytes);
    if (!entries.ok()) return to.Block();
    m.entries = *std::move(entries);
  }
  size_t bytes = 0;
  for (const Entry& e : m.entries) bytes += EntryBytes(e);
  to.SentAppend(m.entries.size(), bytes);
  outbox_.Send(std::move(m));
}

// What it needs is cut from the log. The announcement names the least that lets appends go on.
void Core::SendSnapshot(Progress& to) {
  Message m = To(to.id(), MessageType::kSnapshot);
  m.snapshot.index = log_.first() - 1;
  m.snapshot.term = *log_.TermAt(m.snapshot.index);
  to.BecomeSnapshot(log_.first());
  outbox_.Send(std::move(m));
}

// An announcement may be lost, and the log may have been cut further since.
void Core::RepeatSnapshots() {
  for (Progress& p : tracker_.members()) {
    if (p.state() == ProgressState::kSnapshot) SendSnapshot(p);
  }
}

// At every tick. A full disk refuses entries for longer: once per election timeout is enough.
void Core::AllowRetries() {
  for (Progress& p : tracker_.members()) {
    if (!p.disk_full || elapsed_ == 0) p.AllowRetry();
  }
}

// Read rounds send thousands a second, so those leave out learners and vitals.
void Core::SendHeartbeats(bool of_tick) {
  for (const Progress& p : tracker_.members()) {
    if (p.id() != config_.id && (!p.learner || of_tick)) SendHeartbeat(p, of_tick);
  }
}

void Core::SendHeartbeat(const Progress& to, bool of_tick) {
  Message m = To(to.id(), MessageType::kHeartbeat);
  // Not beyond what it is known to have: its log may differ behind that.
  m.commit = std::min(to.match(), log_.commit());
  m.hint_index = to.match();
  m.index = log_.commit();
  m.reject = log_.applied() < term_start_;
  m.context = reads_.round();
  m.conf_known = ConfIsKnown();
  if (of_tick) m.vitals = BestBeside(to.id());
  AskForPromise(m);
  outbox_.Send(std::move(m));
}

void Core::HandleAppendReply(const Message& m, Progress& from) {
  from.NoteHeard();
  if (m.reject) {
    // Where it has a smaller term than this log at the hint, whole terms are skipped (3.5; etcd
    // raft's form).
    from.Rejected(m.index, log_.LastAtOrBelow(m.hint_index, m.hint_term));
    return;
  }
  if (m.index > log_.last()) return;
  if (from.Acked(m.index, log_.first())) {
    from.ack_order = ++acks_;
    MaybeCommit();
    MaybeFinishTransfer(from);
  }
}

void Core::HandleHeartbeatReply(const Message& m, Progress& from) {
  if (m.index < m.hint_index) from.Suspect(m.index);
  from.unfit = m.reject;
  from.HeartbeatAcked(m.context);
  CountPromise(m, from);
  ConfirmReads();
  MaybeFinishTransfer(from);
}

void Core::EntriesReady() {
  log_.EntriesReady();
  for (Progress& p : tracker_.members()) p.Unblock();
}

void Core::ReportUnreachable(NodeId peer) {
  if (Progress* p = tracker_.Find(peer); p != nullptr && role_ == Role::kLeader) p->Unreachable();
}

}  // namespace kdb::raft
