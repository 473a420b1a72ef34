// What goes out and comes back: Readies and the notices of persistence and apply.
#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/raft/core.h"

namespace kdb::raft {

bool Core::HasReady() const {
  return hard_state() != taken_ || log_.has_pending() || !outbox_.empty() || log_.HasCommitted() ||
         !read_states_.empty() || !failed_reads_.empty() || snapshot_.has_value() ||
         WantsReadRound() || WantsAppends();
}

Ready Core::TakeReady() {
  // Before the entries move into the Ready: appends are cut from them.
  SendReads();
  SendAppends();
  Ready r;
  r.seq = ++seq_;
  const HardState now = hard_state();
  const bool voted = now.term != taken_.term || now.vote != taken_.vote;
  // To acknowledge what announces a change of members is to know for good that it is committed.
  const bool knows_change =
      now.commit != taken_.commit && outbox_.promises() && log_.MayHaveConfChange(log_.commit());
  r.must_sync = voted || knows_change || log_.has_pending();
  if (now != taken_) r.hard_state = taken_ = now;
  if (voted) vote_seq_ = seq_;
  r.committed = log_.TakeCommitted();
  r.entries = log_.TakePending(seq_);
  r.messages = outbox_.TakeNow();
  r.messages_after_persist = outbox_.TakeAfterPersist();
  r.read_states = std::exchange(read_states_, {});
  r.failed_reads = std::exchange(failed_reads_, {});
  r.snapshot = std::exchange(snapshot_, std::nullopt);
  return r;
}

void Core::Persisted(uint64_t seq) {
  KDB_CHECK(seq <= seq_, "Persisted({}), but only {} were taken", seq, seq_);
  persisted_seq_ = std::max(persisted_seq_, seq);
  if (role_ == Role::kCandidate && VoteIsDurable()) CountSelfVote();
  if (!log_.Persisted(seq) || role_ != Role::kLeader) return;
  // The leader's own vote for its entries counts now (10.2.1).
  if (Progress* self = tracker_.Find(config_.id)) self->SetSelf(log_.persisted(), log_.last());
  MaybeCommit();
}

void Core::Applied(Index index) {
  log_.Applied(index);
  MaybeAutoLeave();
}

}  // namespace kdb::raft
