#include "pkg/member/member_keeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/log_trouble.h"
#include "pkg/raft/conf_change.h"
#include "pkg/rpc/refusals.h"
#include "pkg/shard/group_name.h"

namespace kdb::member {
namespace {

std::string Text(const absl::Status& status) { return std::string(status.message()); }

// The node refuses for reasons of the moment: it leads no more, another change is under way. Of
// what it gave up it may be logged all the same. Who repeats the call finds out.
absl::Status Repeatable(const absl::Status& status) {
  const bool passes = absl::IsFailedPrecondition(status) || absl::IsAborted(status);
  return passes ? absl::UnavailableError(status.message()) : status;
}

absl::Status NoAddress() {
  return absl::InvalidArgumentError("the member's address is missing: host:port");
}

}  // namespace

// A call under way. It is answered once, also when what would have answered it is dropped, which
// may be after the keeper is gone.
class MemberKeeper::Call {
 public:
  Call(std::shared_ptr<std::atomic<size_t>> calls, Planner planner, Done done)
      : planner(std::move(planner)), calls_(std::move(calls)), done_(std::move(done)) {}
  ~Call() {
    if (done_) Give(absl::UnavailableError("this server is stopping"));
  }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  void Give(absl::StatusOr<raft::NodeId> result) {
    calls_->fetch_sub(1);
    std::exchange(done_, nullptr)(std::move(result));
  }

  Planner planner;
  Heard heard = Newcomer{};
  raft::Term term = 0;                // that it came in
  std::atomic<bool> decided = false;  // by whoever sets it: planned, or refused

 private:
  const std::shared_ptr<std::atomic<size_t>> calls_;
  Done done_;
};

MemberKeeper::MemberKeeper(const Parts& parts)
    : parts_(parts),
      gate_(parts.executor),
      look_(std::make_unique<Periodic>(parts.executor, kLookEvery, [this] { Look(); })) {}

MemberKeeper::~MemberKeeper() { Close(); }

void MemberKeeper::Close() {
  look_.reset();
  gate_.Close();
}

absl::Status MemberKeeper::CheckGroup(const std::string& cluster_id, uint64_t gid) const {
  const catalog::BirthCertificate& here = parts_.birth;
  const std::string& wanted = cluster_id.empty() ? here.cluster_id() : cluster_id;
  if (wanted == here.cluster_id() && gid == here.gid()) return absl::OkStatus();
  return absl::UnimplementedError(
      fmt::format("this server belongs to {} of cluster {}, not {} of cluster {}: call a member of "
                  "that group; nothing was changed",
                  shard::GroupName(here.gid()), here.cluster_id(), shard::GroupName(gid), wanted));
}

void MemberKeeper::Add(const std::string& address, Done done) {
  if (address.empty()) return done(NoAddress());
  Start(
      address,
      [address](const Situation& now, const Heard& heard) { return PlanAdd(now, address, heard); },
      std::move(done));
}

void MemberKeeper::Replace(raft::NodeId id, const std::string& address, Done done) {
  if (address.empty()) return done(NoAddress());
  Start(
      address,
      [id, address](const Situation& now, const Heard& heard) {
        return PlanReplace(now, id, address, heard);
      },
      std::move(done));
}

void MemberKeeper::Remove(raft::NodeId id, Done done) {
  Start(
      "", [id](const Situation& now, const Heard&) { return PlanRemove(now, id); },
      std::move(done));
}

void MemberKeeper::Update(raft::NodeId id, const std::string& address, Done done) {
  if (address.empty()) return done(NoAddress());
  Start(
      address,
      [id, address](const Situation& now, const Heard& heard) {
        return PlanUpdate(now, id, address, heard);
      },
      std::move(done));
}

void MemberKeeper::Start(const std::string& address, Planner planner, Done done) {
  if (calls_->fetch_add(1) >= kMaxCalls) {
    calls_->fetch_sub(1);
    return done(absl::ResourceExhaustedError(
        "too many membership changes are in progress: retry the call"));
  }
  auto call = std::make_shared<Call>(calls_, std::move(planner), std::move(done));
  gate_.Post([this, address, call] {
    const raft::RaftStatus status = parts_.node.Status();
    if (status.role != raft::Role::kLeader) return call->Give(NotTheLeader());
    call->term = status.term;
    if (!address.empty()) call->heard = parts_.newcomers.Identify(address);
    if (absl::IsCancelled(call->heard.status())) return;  // answered as the last of it goes
    // Behind it all changes of earlier leaders are known here. Those of this one come from this
    // executor, in order.
    parts_.node.Read([this, call](const absl::Status& s) {
      if (s.ok()) return gate_.Post([this, call] { PlanAndPropose(call, true); });
      // So many requests wait for a stuck state machine that it takes no more.
      if (absl::IsResourceExhausted(s)) {
        return gate_.PostAfter(parts_.election_timeout,
                               [this, call] { PlanAndPropose(call, false); });
      }
      if (!call->decided.exchange(true)) call->Give(Repeatable(s));
    });
    // A leader whose disk is full may answer no read, and is to be replaced for that. One that was
    // deposed before the call knows by then.
    gate_.PostAfter(2 * parts_.election_timeout, [this, waiting = std::weak_ptr(call)] {
      if (auto late = waiting.lock()) PlanAndPropose(late, false);
    });
  });
}

absl::Status MemberKeeper::NotTheLeader() const {
  return rpc::NotLeader(shard::GroupName(parts_.birth.gid()), parts_.group.LeaderAddress());
}

absl::Status MemberKeeper::CheckLeader() const {
  return parts_.node.Status().role == raft::Role::kLeader ? absl::OkStatus() : NotTheLeader();
}

void MemberKeeper::TransferLeader(raft::NodeId target,
                                  absl::AnyInvocable<void(absl::Status)> done) {
  if (absl::Status s = CheckLeader(); !s.ok()) return done(s);
  parts_.node.TransferLeader(target, std::move(done));
}

Situation MemberKeeper::Now() const {
  return {parts_.birth.cluster_id(), parts_.birth.gid(), parts_.group.membership(),
          parts_.node.Status()};
}

void MemberKeeper::PlanAndPropose(const std::shared_ptr<Call>& call, bool all_known) {
  if (call->decided.exchange(true)) return;
  const Situation now = Now();
  if (now.status.role != raft::Role::kLeader) return call->Give(NotTheLeader());
  if (now.status.term != call->term) {
    return call->Give(absl::UnavailableError("leadership changed during the call: retry the call"));
  }
  absl::StatusOr<Plan> plan = call->planner(now, call->heard);
  if (!plan.ok() || !plan->change.has_value()) {
    return call->Give(Considered(now, plan, all_known));
  }
  if (HandOver(now, *plan)) {
    return call->Give(absl::UnavailableError(
        fmt::format("member {} leads {} and is transferring leadership first: retry the call",
                    plan->id, shard::GroupName(now.gid))));
  }
  parts_.logger->info("{}: changing member {}", shard::GroupName(now.gid), plan->id);
  const raft::NodeId id = plan->id;
  Propose(now, *std::move(plan), [id, call](const absl::StatusOr<Payload>& r) {
    if (r.ok()) return call->Give(id);
    call->Give(Repeatable(r.status()));
  });
}

void MemberKeeper::Propose(const Situation& now, Plan plan, raftnode::ProposeDone done) {
  parts_.node.ProposeConfChange({*std::move(plan.change), now.status.term, now.membership.index},
                                std::move(done));
}

absl::StatusOr<raft::NodeId> MemberKeeper::Considered(const Situation& now,
                                                      const absl::StatusOr<Plan>& plan,
                                                      bool all_known) const {
  if (!all_known) {
    return absl::UnavailableError(fmt::format(
        "cannot confirm that this server still leads {}: retry the call{}",
        shard::GroupName(now.gid), plan.ok() ? "" : fmt::format(" ({})", Text(plan.status()))));
  }
  if (plan.ok()) return plan->id;
  // A new leader has heard of nobody yet, and takes all for dead.
  const absl::Status& refusal = plan.status();
  const bool known = now.status.term == term_ &&
                     parts_.clock.Monotonic() - leads_since_ >= parts_.election_timeout;
  if (known || !absl::IsFailedPrecondition(refusal)) return refusal;
  return absl::UnavailableError(
      fmt::format("the new leader does not know the state of the members yet: retry the call ({})",
                  Text(refusal)));
}

// A leader that is removed steps down when that is committed, and its group waits for an election;
// a transfer is sooner.
bool MemberKeeper::HandOver(const Situation& now, const Plan& plan) {
  absl::StatusOr<raft::ConfState> after = raft::Changed(now.membership.conf, *plan.change);
  if (!after.ok()) return false;
  const auto& voters = after->voters;
  if (std::binary_search(voters.begin(), voters.end(), now.status.id)) return false;
  const raft::NodeId successor = now.status.successor;
  if (successor == raft::kNoNode) return false;
  // Nothing is proposed during a transfer: one that fails must not be followed by the next at once.
  const Clock::Duration at = parts_.clock.Monotonic();
  if (at < hand_over_at_) return true;
  hand_over_at_ = at + raft::kHandOverPause * parts_.election_timeout;
  parts_.node.TransferLeader(successor, [](const absl::Status&) {});
  return true;
}

absl::StatusOr<MemberKeeper::List> MemberKeeper::Members() const {
  Situation now = Now();
  if (now.status.role != raft::Role::kLeader) return NotTheLeader();
  if (now.status.commit < now.status.term_start) {
    return absl::UnavailableError("the new leader does not know the members yet: retry the call");
  }
  MutexLock lock(mu_);
  List list{std::move(now.membership), std::move(now.status), waits_for_};
  for (const raft::ProgressStatus& p : list.status.progress) {
    if (p.stuck) {
      list.waits_for[p.id] = fmt::format("{}: has {} of {} entries; see its log", kNoProgress,
                                         p.match, list.status.last_index);
    } else if (p.state == raft::ProgressState::kSnapshot && p.recent_active) {
      list.waits_for.try_emplace(p.id, "it waits for a snapshot");
    }
  }
  return list;
}

}  // namespace kdb::member
