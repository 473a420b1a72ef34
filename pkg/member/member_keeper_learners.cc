// MemberKeeper's look at the members, on the leader: learners become voters, suspects are named.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/member/member_keeper.h"
#include "pkg/raft/conf_change.h"
#include "pkg/shard/group_name.h"

namespace kdb::member {

void MemberKeeper::Look() {
  const Situation now = Now();
  const bool leads = now.status.role == raft::Role::kLeader;
  if (!leads || now.status.term != term_) {
    learners_.clear();
    suspects_.clear();
    leads_since_ = parts_.clock.Monotonic();
    hand_over_at_ = leads_since_;
    MutexLock lock(mu_);
    waits_for_.clear();
  }
  term_ = now.status.term;
  if (!leads) return;
  for (const raft::ProgressStatus& p : now.status.progress) {
    if (p.suspect) NoteSuspect(p.id);
  }
  std::erase_if(learners_,
                [&](const auto& l) { return !raft::IsLearner(now.membership.conf, l.first); });
  for (raft::NodeId id : now.membership.conf.learners) {
    auto it = now.membership.members.find(id);
    if (it != now.membership.members.end()) LookAt(now, it->second);
  }
  MutexLock lock(mu_);
  std::erase_if(waits_for_, [&](const auto& w) { return !learners_.contains(w.first); });
}

void MemberKeeper::NoteSuspect(raft::NodeId id) {
  if (!suspects_.insert(id).second) return;
  const uint64_t gid = parts_.birth.gid();
  parts_.logger->error(
      "member {} of {} lost entries that it had acknowledged and no longer counts towards a "
      "majority. Replace it: kdbctl member replace {} {} HOST:PORT",
      id, shard::GroupName(gid), gid, id);
}

void MemberKeeper::LookAt(const Situation& now, const catalog::Member& member) {
  const raft::NodeId id = member.id();
  Learner& learner = learners_.try_emplace(id, parts_.election_timeout).first->second;
  std::string waits_for;
  if (absl::Status told = Tell(member); !told.ok()) {
    waits_for = fmt::format("it has no membership record yet: {}", std::string(told.message()));
  } else if (absl::Status able = parts_.group.CheckSupportsLevel(id); !able.ok()) {
    // The learner can store the whole log before it halts, and so seems to have caught up.
    waits_for = std::string(able.message());
  } else if (const raft::ProgressStatus* progress = FindProgress(now.status, id)) {
    const raft::Index last = now.status.last_index;
    if (learner.catch_up.Observe(*progress, last, parts_.clock.Monotonic())) {
      waits_for = std::string(Promote(now, id).message());
    } else {
      waits_for = fmt::format("it is catching up: has {} of {} entries",
                              std::min(progress->match, last), last);
      if (!progress->recent_active) {
        waits_for += fmt::format(
            ", but has not responded recently: start its server on its directory {}, or remove it; "
            "if it runs, see its log",
            member.uuid());
      }
    }
  }
  MutexLock lock(mu_);
  waits_for_[id] = std::move(waits_for);
}

absl::Status MemberKeeper::Tell(const catalog::Member& member) {
  Learner& learner = learners_.at(member.id());
  if (learner.told || parts_.clock.Monotonic() < learner.tell_at) return learner.trouble;
  learner.trouble =
      parts_.newcomers.AcceptBirth(member.address(), CertificateOf(parts_.birth, member));
  // From now on: a server that does not answer takes a while to say so.
  learner.tell_at = parts_.clock.Monotonic() + kTellAgainAfter;
  learner.told = learner.trouble.ok();
  if (learner.told) {
    parts_.logger->info("the server at {} accepted its membership record as member {} of {}",
                        member.address(), member.id(), shard::GroupName(parts_.birth.gid()));
  }
  return learner.trouble;
}

absl::Status MemberKeeper::Promote(const Situation& now, raft::NodeId id) {
  KDB_ASSIGN_OR_RETURN(Plan plan, PlanPromotion(now, id));
  if (HandOver(now, plan)) return absl::UnavailableError("waiting for the leadership transfer");
  parts_.logger->info("{}: member {} has caught up and is becoming a voter",
                      shard::GroupName(now.gid), id);
  // Tried again at the next look.
  Propose(now, std::move(plan), [this, id](const absl::StatusOr<Payload>& r) {
    gate_.Post([this, id, refusal = r.status()] {
      auto it = learners_.find(id);
      if (it != learners_.end()) it->second.refusal = refusal;
    });
  });
  const absl::Status& refusal = learners_.at(id).refusal;
  return refusal.ok() ? absl::UnavailableError("it has caught up") : refusal;
}

}  // namespace kdb::member
