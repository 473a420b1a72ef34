#include "pkg/raft/lease.h"

#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/raft/core.h"

namespace kdb::raft {
namespace {

// A promise lasts at least this long on the leader's clock, if its own runs at most 25 % faster.
Micros LessMargin(Micros promise) {
  return KDB_MUTANT(lease_without_margin) ? promise : promise * 4 / 5;
}

}  // namespace

Promises::Promises(Micros unknown_until)
    : unknown_until_(KDB_MUTANT(restart_forgets_promise) ? 0 : unknown_until) {}

void Promises::Make(const Message& heartbeat, Micros until) {
  until_ = std::max(until_, until);
  newest_ = std::max(newest_, {heartbeat.term, heartbeat.lease_stamp});
}

bool Promises::BindInTransfer(Micros now, Term term, Micros stamp) const {
  if (KDB_MUTANT(any_transfer_ends_promise)) return false;
  return MayBeUnknown(now) || (now < until_ && newest_ > std::pair(term, stamp));
}

// Promises would block the votes that a transfer needs.
void Core::AskForPromise(Message& heartbeat) const {
  if (config_.lease_promise != 0 && transferee_ == kNoNode) heartbeat.lease_stamp = time_;
}

void Core::MakePromise(const Message& heartbeat, Message& reply) {
  if (config_.lease_promise == 0 || heartbeat.lease_stamp == 0) return;
  promises_.Make(heartbeat, time_ + config_.lease_promise);
  reply.lease_stamp = heartbeat.lease_stamp;
  reply.lease_promise = config_.lease_promise;
}

void Core::CountPromise(const Message& reply, Progress& from) const {
  if (reply.lease_stamp <= lease_given_up_ || reply.lease_stamp > time_) return;
  const Micros since = KDB_MUTANT(lease_counts_from_answer) ? time_ : reply.lease_stamp;
  from.promised_until = std::max(from.promised_until, since + LessMargin(reply.lease_promise));
}

// The lease ends even if the transfer fails: its messages can arrive at any later time. Newer
// promises make a new lease, because they hold against those messages.
void Core::GiveUpLease() {
  lease_given_up_ = time_;
  if (KDB_MUTANT(transfer_keeps_lease)) return;
  for (Progress& p : tracker_.members()) p.promised_until = 0;
}

bool Core::PromiseForbidsVote(const Message& request) const {
  if (KDB_MUTANT(promise_allows_vote)) return false;
  return request.force ? promises_.BindInTransfer(time_, request.term - 1, request.lease_stamp)
                       : promises_.Bind(time_);
}

bool Core::PromiseForbidsCampaign() const {
  return promises_.Bind(time_) && !KDB_MUTANT(promise_allows_campaign);
}

// The leader counts itself: it steps down before it votes. An overdue entry needs a round, which
// waits for its commit.
bool Core::MayReadByLease() const {
  if (config_.lease_promise == 0 || ReadPoint() > log_.commit()) return false;
  if (!CommittedInTerm() && !KDB_MUTANT(lease_before_own_commit)) return false;
  return time_ < tracker_.PromisedUntil(config_.id);
}

}  // namespace kdb::raft
