// ReadIndex (6.4).
#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/mutant.h"
#include "pkg/raft/core.h"

namespace kdb::raft {
namespace {

constexpr uint64_t kOverdueTimeouts = 2;  // election timeouts; far more than a commit takes

}  // namespace

absl::Status Core::ReadIndex(uint64_t context, Asked asked) {
  if (role_ != Role::kLeader) return absl::FailedPreconditionError("not the leader");
  if (MayReadByLease()) {
    read_states_.push_back({.context = context, .index = log_.commit(), .by_lease = true});
    return absl::OkStatus();
  }
  reads_.Add(context);
  asked_ = asked;
  return absl::OkStatus();
}

void Core::AskAll() {
  if (role_ == Role::kLeader && reads_.under_way()) SendHeartbeats(false);
}

// Until an entry of its own term has committed a leader does not know what is committed.
bool Core::WantsReadRound() const {
  bool knows_commit = CommittedInTerm() || KDB_MUTANT(read_before_own_commit);
  return role_ == Role::kLeader && knows_commit && reads_.WantsRound();
}

void Core::MarkOverdue() {
  if (now_ - marked_at_ < kOverdueTimeouts * static_cast<uint64_t>(config_.election_ticks)) return;
  marked_at_ = now_;
  overdue_last_ = std::exchange(marked_last_, log_.last());
}

// What is committed, and what has been in the log for long. Where the disks of a majority stall,
// clients give up writes that are still going to happen: a read that passed over one would tell
// that it did not.
Index Core::ReadPoint() const { return std::max(log_.commit(), overdue_last_); }

// Called once per Ready: what came since the last one shares a round.
void Core::SendReads() {
  if (!WantsReadRound()) return;
  std::vector<NodeId> quorum;
  if (asked_ == Asked::kQuorum) quorum = tracker_.QuorumWith(config_.id, reads_.round());
  reads_.StartRound(ReadPoint());
  if (quorum.empty()) SendHeartbeats(false);
  for (NodeId id : quorum) SendHeartbeat(*tracker_.Find(id));
  ConfirmReads();
}

void Core::ConfirmReads() {
  if (reads_.round() == 0) return;
  const uint64_t round = tracker_.ConfirmedRound(config_.id);
  for (const ReadState& read : reads_.Confirm(round, log_.commit())) {
    read_states_.push_back(read);
  }
}

void Core::FailReads() {
  for (uint64_t context : reads_.TakeAll()) failed_reads_.push_back(context);
}

}  // namespace kdb::raft
