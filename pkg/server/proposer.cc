#include "pkg/server/proposer.h"

#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::server {

void Proposer::SetNode(raftnode::RaftNode* node, const kv::ShardState* state) {
  MutexLock lock(mu_);
  EndHoldLocked();
  node_ = node;
  state_ = state;
}

void Proposer::Propose(kv::EntryKind kind, std::string_view body, std::string_view rest,
                       raftnode::ProposeDone done) {
  absl::Status refusal;
  // The lock spans stamp and hand-over (a queue insert, no I/O): stamps must not decrease along the
  // log.
  {
    MutexLock lock(mu_);
    refusal = CheckMayProposeLocked(kind);
    if (refusal.ok()) return ProposeOrHoldLocked(kind, body, rest, std::move(done));
  }
  done(refusal);
}

absl::Status Proposer::CheckFloor() const {
  if (!is_below_floor_() || KDB_MUTANT(serves_below_floor)) return absl::OkStatus();
  return absl::UnavailableError("the leader is raising the group's feature version");
}

// Entries of earlier leaders and restores may carry log time past this clock.
void Proposer::FollowStateLocked() {
  if (leads_in_ != 0 && state_ != nullptr) log_clock_.NotBefore(state_->applied_log_time_ms());
}

absl::Status Proposer::CheckMayProposeLocked(kv::EntryKind kind) {
  FollowStateLocked();
  if (node_ == nullptr || (leads_in_ != 0 && !log_clock_.Synced())) {
    return absl::UnavailableError("stopping, or this leader does not know the members' clocks yet");
  }
  // A follower's node refuses the entry, and names the leader.
  return leads_in_ == 0 || kind == kv::EntryKind::kRaiseLevel ? absl::OkStatus() : CheckFloor();
}

void Proposer::ProposeOrHoldLocked(kv::EntryKind kind, std::string_view body, std::string_view rest,
                                   raftnode::ProposeDone done) {
  const size_t bytes = body.size() + rest.size();
  if (held_.size() >= kMaxHeldProposals || held_bytes_ + bytes > kMaxHeldBytes) EndHoldLocked();
  if (hold_ == 0) return ProposeLocked(kind, body, rest, std::move(done));
  held_bytes_ += bytes;
  held_.push_back({kind, std::string(body).append(rest), std::move(done)});
}

// Raft may lead already: an entry without a stamp would have the time of the one before, and
// proxies would reckon deadlines from that. The node refuses it, and knows why.
void Proposer::ProposeLocked(kv::EntryKind kind, std::string_view body, std::string_view rest,
                             raftnode::ProposeDone done) {
  const int64_t stamp = leads_in_ != 0 ? log_clock_.Now() : 0;
  stamped_in_doubt_ |= leads_in_ != 0 && !log_clock_.Trusted();
  node_->ProposeInTerm(leads_in_, Payload(kv::EncodeEntry(kind, stamp, body, rest)),
                       std::move(done));
}

absl::StatusOr<uint64_t> Proposer::Hold(raftnode::ProposeDone done) {
  MutexLock lock(mu_);
  if (node_ == nullptr || leads_in_ == 0 || !log_clock_.Synced()) {
    return absl::UnavailableError("this member does not lead, or has only just been elected");
  }
  KDB_RETURN_IF_ERROR(CheckFloor());
  if (hold_ != 0) return absl::UnavailableError("another backup is recording its recovery point");
  ProposeLocked(kv::EntryKind::kTick, {}, {}, std::move(done));
  // The term keeps the number apart from those of an earlier start.
  return hold_ = leads_in_ << 32 | ++holds_;
}

bool Proposer::Release(uint64_t hold) {
  MutexLock lock(mu_);
  if (hold_ == 0 || hold != hold_) return false;
  EndHoldLocked();
  return true;
}

void Proposer::EndHoldLocked() {
  hold_ = 0;
  held_bytes_ = 0;
  for (Proposal& held : held_) ProposeLocked(held.kind, held.body, {}, std::move(held.done));
  held_.clear();
}

void Proposer::SetVoters(const std::vector<raft::NodeId>& voters) {
  MutexLock lock(mu_);
  voters_ = voters;
  log_clock_.SetVoters(voters);
}

void Proposer::StartLeading(raft::Term term, int64_t applied_ms, const kv::Succession& succession) {
  MutexLock lock(mu_);
  log_clock_.Start(applied_ms, voters_.size(), succession);
  log_clock_.SetVoters(voters_);
  leads_in_ = term;
}

void Proposer::StopLeading() {
  MutexLock lock(mu_);
  EndHoldLocked();
  leads_in_ = 0;
}

void Proposer::OnPeerClock(raft::NodeId peer, int64_t wall_ms, const raft::LogTimeReading& anchor) {
  MutexLock lock(mu_);
  log_clock_.OnPeerClock(peer, wall_ms, anchor);
}

bool Proposer::Synced() {
  MutexLock lock(mu_);
  return log_clock_.Synced();
}

int64_t Proposer::NowMs() {
  MutexLock lock(mu_);
  FollowStateLocked();
  return log_clock_.Now();
}

int64_t Proposer::AnchorTimeMs(raft::Term term) {
  MutexLock lock(mu_);
  if (leads_in_ == 0 || leads_in_ != term) return 0;
  FollowStateLocked();
  const int64_t now_ms = log_clock_.Now();
  return log_clock_.Trusted() || KDB_MUTANT(doubtful_time_gives_anchors) ? now_ms : 0;
}

bool Proposer::InDoubt() {
  MutexLock lock(mu_);
  if (std::exchange(stamped_in_doubt_, false)) return true;
  if (leads_in_ == 0 || !log_clock_.Synced()) return false;
  log_clock_.Now();
  return !log_clock_.Trusted();
}

std::optional<exec::LogCalendar> Proposer::Calendar() {
  MutexLock lock(mu_);
  if (leads_in_ == 0) return exec::LogCalendar();  // the node refuses whatever it is for
  if (!log_clock_.Synced()) return std::nullopt;
  return log_clock_.Calendar();
}

int64_t Proposer::AheadMs() {
  MutexLock lock(mu_);
  return leads_in_ == 0 ? 0 : log_clock_.AheadMs();
}

int64_t Proposer::SkewMs() {
  MutexLock lock(mu_);
  return log_clock_.SkewMs();
}

}  // namespace kdb::server
