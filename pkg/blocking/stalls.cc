#include "pkg/blocking/stalls.h"

namespace kdb::blocking {

void Stalls::Watch(const TryRef& attempt, Clock::Duration now) {
  attempt->stalls_at = now + kStallAfter;
  turns_.emplace_back(attempt->stalls_at, attempt);
}

void Stalls::OnReply(Try& attempt) {
  attempt.stalls_at = kNever;
  stalled_.erase(attempt.group);
}

Waiter* Stalls::TakeOverdue(Clock::Duration now) {
  std::erase_if(stalled_, [](const auto& stall) { return stall.second.expired(); });
  while (!turns_.empty() && (turns_.front().first <= now || turns_.front().second.expired())) {
    const TryRef attempt = turns_.front().second.lock();
    turns_.pop_front();
    if (attempt == nullptr || attempt->stalls_at > now) continue;
    if (attempt->waiter == nullptr || attempt->waiter->turn == nullptr) continue;
    // One op across groups may wait for any of them, so none counts as stalled.
    if (redis::PopsKeysApart(attempt->request->command())) stalled_[attempt->group] = attempt;
    return attempt->waiter;
  }
  return nullptr;
}

bool Stalls::Has(uint64_t group) const {
  const auto found = stalled_.find(group);
  return found != stalled_.end() && !found->second.expired();
}

bool Stalls::Only(const Request& request, size_t stalled_key, size_t healthy_key) const {
  return any() && redis::PopsKeysApart(request.command()) &&
         Has(request.OwnerOf(shards_, stalled_key)) && !Has(request.OwnerOf(shards_, healthy_key));
}

}  // namespace kdb::blocking
