// The way of proposals into the log, or back to who made them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "absl/strings/cord.h"
#include "pkg/raftnode/driver.h"

namespace kdb::raftnode {
namespace {

// The payload that tells a full disk from other reasons to refuse.
constexpr char kDiskFullPayload[] = "kdb-disk-full";
// The shortest timer. One that fires a little early by this clock must not cause a busy loop.
constexpr Clock::Duration kShortestWatch = std::chrono::microseconds(100);
// The disk's reserve has room for smaller entries.
constexpr size_t kLargeProposalBytes = 512 << 10;

absl::Status DiskFull(const std::string& why) {
  absl::Status status = absl::ResourceExhaustedError(fmt::format("disk full: {}", why));
  status.SetPayload(kDiskFullPayload, absl::Cord());
  return status;
}

}  // namespace

bool IsDiskFull(const absl::Status& status) {
  return status.GetPayload(kDiskFullPayload).has_value();
}

const std::string* Driver::LacksRoom() const {
  for (Trouble t : {Trouble::kLogDiskFull, Trouble::kLogDiskLow, Trouble::kApplyDiskFull,
                    Trouble::kFlushDiskFull}) {
    auto it = troubles_.find(t);
    if (it != troubles_.end()) return &it->second;
  }
  return nullptr;
}

// During a transfer the core refuses, so that clients go on with the next leader, who may have
// room.
absl::Status Driver::MayPropose() const {
  const std::string* why = LacksRoom();
  if (why != nullptr && raft_.Status().transferee == raft::kNoNode) return DiskFull(*why);
  if (applier_.queued_bytes() >= kMaxApplyQueueBytes)
    return absl::ResourceExhaustedError("apply lags behind the log");
  return absl::OkStatus();
}

void Driver::Refuse(Proposal& proposal, const absl::Status& why) {
  metrics_.refused_proposals.Increment();
  proposal.done(why);
}

void Driver::Propose(std::vector<Proposal> proposals) {
  if (proposals.empty()) return;
  Clock::Duration now = clock_.Monotonic();
  absl::Status may = MayPropose();
  // With every member's disk full there is no leader, and that is the answer; not so while one is
  // being elected, or takes over.
  const bool judges = raft_.role() == raft::Role::kLeader ||
                      (raft_.leader() == raft::kNoNode && leadership_.leader == raft::kNoNode &&
                       now - leader_since_ > options_.election_timeout());
  std::vector<Proposal> run;
  uint64_t bytes = 0;  // of `run`
  for (Proposal& p : proposals) {
    metrics_.mailbox_seconds.Observe(Seconds(now - p.at));
    // A leader that has no room for data may still be repaired by a change of members.
    if (!p.conf_change && !may.ok() && judges) {
      Refuse(p, may);
    } else if (!p.conf_change && now - p.at > options_.election_timeout()) {
      // This role stood still. A log time that is in the proposal is old by now, and what has a
      // deadline would be executed after it.
      Refuse(p, absl::UnavailableError("the proposal waited too long to be logged"));
    } else if (p.term && *p.term != raft_.term()) {
      Refuse(p, absl::FailedPreconditionError(fmt::format("not the leader of term {}", *p.term)));
    } else if (raft_.role() == raft::Role::kLeader && p.data.size() > kLargeProposalBytes &&
               bytes + p.data.size() > maintenance_.RoomForEntries()) {
      Refuse(p, DiskFull(fmt::format("no room for an entry of {} bytes", p.data.size())));
    } else if (p.conf_change) {
      ProposeRun(std::exchange(run, {}));
      ProposeConfChange(std::move(p));
    } else {
      bytes += p.data.size();
      run.push_back(std::move(p));
    }
  }
  ProposeRun(std::move(run));
}

void Driver::ProposeRun(std::vector<Proposal> run) {
  if (run.empty()) return;
  std::vector<Payload> data;
  data.reserve(run.size());
  for (const Proposal& p : run) data.push_back(p.data);
  const Clock::Duration now = clock_.Monotonic();
  const raft::Asked asked = pacer_.Ask(now);
  // The pacer has stopped watching what was deferred, even if the core refuses these entries.
  if (asked == raft::Asked::kAll) raft_.SendToAll();
  absl::StatusOr<raft::Index> first = raft_.Propose(std::move(data), asked);
  if (first.ok()) {
    raft::Index index = *first;
    for (Proposal& p : run) proposals_.Add(index++, raft_.term(), std::move(p));
    pacer_.Proposed(now, index - 1);
    return;
  }
  // Part of it may fit.
  bool split = absl::IsResourceExhausted(first.status()) && run.size() > 1;
  for (Proposal& p : run) {
    if (split) first = raft_.Propose({p.data});
    if (first.ok()) {
      proposals_.Add(*first, raft_.term(), std::move(p));
    } else {
      split = false;
      Refuse(p, first.status());
    }
  }
}

// One timer for many entries.
void Driver::WatchDeferred() {
  if (pacer_.IsNewCommit(raft_.commit())) pacer_.Committed(clock_.Monotonic(), raft_.commit());
  if (!pacer_.deferring() || std::exchange(watching_deferred_, true)) return;
  const Clock::Duration delay = std::max(pacer_.UntilCheck(clock_.Monotonic()), kShortestWatch);
  raft_role_.PostAfter(delay, [this] {
    watching_deferred_ = false;
    if (failed_) return;
    NotePersisted();
    if (pacer_.Check(clock_.Monotonic())) raft_.SendToAll();
    ProcessReady();
  });
}

void Driver::ProposeConfChange(Proposal proposal) {
  if (proposal.conf_change->members_index != feed_.membership().index) {
    return Refuse(proposal,
                  absl::FailedPreconditionError("the members have changed in the meantime"));
  }
  absl::StatusOr<raft::Index> index = raft_.ProposeConfChange(proposal.conf_change->change);
  if (!index.ok()) return Refuse(proposal, index.status());
  proposals_.Add(*index, raft_.term(), std::move(proposal));
}

}  // namespace kdb::raftnode
