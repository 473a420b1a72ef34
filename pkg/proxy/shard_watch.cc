#include "pkg/proxy/shard_watch.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "pkg/redis/command.h"

namespace kdb::proxy {
namespace {

// No other proxy could do better then, and this one tells clients about the rescue.
bool OnlyAbandonedGroupsHaveSlots(const routing::Router& router) {
  bool any = false;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const uint64_t gid = router.OwnerOf(slot);
    if (gid != 0 && !router.IsAbandoned(gid)) return false;
    any |= gid != 0;
  }
  return any;
}

}  // namespace

void ShardWatch::Expect(Clock::Duration now) {
  Clock::Duration none{};
  last_answer_.compare_exchange_strong(none, now);
}

Clock::Duration ShardWatch::Silence(Clock::Duration now) const {
  const Clock::Duration last = last_answer_.load();
  return last == Clock::Duration::zero() ? Clock::Duration::zero() : now - last;
}

absl::Status ShardWatch::Check(Clock::Duration now) const {
  const Clock::Duration silence = Silence(now);
  if (silence < kPatience) return absl::OkStatus();
  return absl::UnavailableError(fmt::format(
      "no shard group has answered for {} s: this proxy cannot reach a leader of any group",
      std::chrono::duration_cast<std::chrono::seconds>(silence).count()));
}

void ShardProbe::Turn(Clock::Duration now) {
  if (router_.TakeAnswered() || OnlyAbandonedGroupsHaveSlots(router_))
    return watch_.NoteAnswer(now);
  if (!asks_ || watch_.Silence(now) < kAskAfter || now - asked_at_ < kAskAfter) return;
  asked_at_ = now;
  // One question waits for all groups, also for those that are dead while others live: a new one
  // takes its place.
  router_.Forget(order_);
  router_.SubmitToAll(
      *redis::FindCommand("dbsize"), {"dbsize"}, resp::Version::kResp2, &order_,
      [](const std::vector<std::string>&) {}, routing::Coverage::kLiveGroups);
}

void ShardProbe::Stop() {
  asks_ = false;
  router_.Forget(order_);
}

}  // namespace kdb::proxy
