#include "pkg/proxy/push/tracking_check.h"

#include <algorithm>

#include "pkg/redis/table/expired_keys.h"

namespace kdb::proxy {

void TrackingCheck::Check(Clock::Duration now, std::function<void(bool ok)> done) {
  if (passed()) return done(true);
  if (waiters_.empty()) waiting_since_ = now;
  waiters_.push_back(std::move(done));
  Ask();
}

void TrackingCheck::Turn(Clock::Duration now) {
  if (passed()) LookForWriters();
  const bool overdue = !waiters_.empty() && now - waiting_since_ >= kPatience;
  if (!overdue && state_ != State::kTrusted) return;
  Settle(KnowsOldGroup() ? State::kUnknown : State::kTrusted);
  if (state_ == State::kTrusted) Ask();
}

void TrackingCheck::Stop() {
  stopped_ = true;
  router_.Forget(order_);
}

// A group that answers has apply level 6. No earlier release can lead it, or take its slots.
void TrackingCheck::Ask() {
  if (stopped_ || std::exchange(asking_, true)) return;
  router_.SubmitToAll(
      redis::kKdbExpired, {redis::kKdbExpired.name}, resp::Version::kResp2, &order_,
      [this](const routing::GroupReplies& replies) { OnReplies(replies); },
      routing::Coverage::kLiveGroups);
}

// Any other error proves nothing, and Turn asks again.
void TrackingCheck::OnReplies(const routing::GroupReplies& replies) {
  asking_ = false;
  if (replies.kind == routing::ReplyKind::kNeedsUpgrade) return Settle(State::kUnknown);
  auto is_error = [](const std::string& reply) { return reply.starts_with('-'); };
  if (std::ranges::none_of(replies.parts, is_error)) Settle(State::kProven);
}

// The router holds one group's refusal back until all groups have answered.
bool TrackingCheck::KnowsOldGroup() const {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const uint64_t gid = router_.OwnerOf(slot);
    const routing::GroupView view = router_.ViewOf(gid);
    if (view.level_known && view.level < kStreamLevel && !router_.IsAbandoned(gid)) return true;
  }
  return false;
}

void TrackingCheck::LookForWriters() {
  for (shard::Slot slot = 0; slot < shard::kSlots && !names_writers_; ++slot) {
    names_writers_ = router_.ViewOf(router_.OwnerOf(slot)).level >= kParityLevel;
  }
}

void TrackingCheck::Settle(State state) {
  LookForWriters();
  if (std::exchange(state_, state) == State::kTrusted && !passed()) end_caches_();
  for (const auto& done : std::exchange(waiters_, {})) done(passed());
}

}  // namespace kdb::proxy
