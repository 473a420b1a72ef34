// Keeps a shard group that does not answer from holding up the queues of other groups. Only clients
// with keys in several groups connect them.
#include <algorithm>

#include "pkg/blocking/waiters.h"

namespace kdb::blocking {

bool Waiters::Stalled(uint64_t group) const {
  const auto found = stalled_.find(group);
  return found != stalled_.end() && !found->second.expired();
}

bool Waiters::SpansGroups(const Waiter& waiter) const {
  if (redis::PopsKeysApart(waiter.request->command())) return false;
  for (size_t key = 1; key < waiter.request->named_keys(); ++key) {
    if (OwnerOf(waiter, key) != OwnerOf(waiter, 0)) return true;
  }
  return false;
}

const Waiters::Place& Waiters::PlaceIn(const Waiter& waiter, const Queue& queue) {
  return *std::ranges::find(waiter.places, &queue, &Place::queue);
}

bool Waiters::BeginsStalled(const Waiter& waiter, const Queue& queue) const {
  return !stalled_.empty() && redis::PopsKeysApart(waiter.request->command()) &&
         Stalled(OwnerOf(waiter, 0)) && !Stalled(OwnerOf(waiter, PlaceIn(waiter, queue).key));
}

bool Waiters::BeginsHealthy(const Waiter& waiter, const Queue& queue) const {
  return !stalled_.empty() && redis::PopsKeysApart(waiter.request->command()) &&
         !Stalled(OwnerOf(waiter, 0)) && Stalled(OwnerOf(waiter, PlaceIn(waiter, queue).key));
}

// A try at the first group is not yielded here, because Pump may be starting it.
void Waiters::WatchTurn(Waiter& waiter) {
  if (waiter.turn == nullptr) return;
  const bool apart = redis::PopsKeysApart(waiter.request->command());
  if (!apart && !SpansGroups(waiter)) return;
  Try& attempt = *waiter.current;
  if (apart && attempt.first > 0 && Stalled(attempt.group)) return YieldTurn(waiter);
  attempt.stalls_at = parts_.clock.Monotonic() + kStallAfter;
  turns_.emplace_back(attempt.stalls_at, waiter.current);
  Arm();
}

void Waiters::FindStalls(Clock::Duration now) {
  std::erase_if(stalled_, [](const auto& stall) { return stall.second.expired(); });
  while (!turns_.empty() && (turns_.front().first <= now || turns_.front().second.expired())) {
    const TryRef attempt = turns_.front().second.lock();
    turns_.pop_front();
    Waiter* waiter = attempt == nullptr ? nullptr : WaiterOf(attempt);
    if (waiter == nullptr || waiter->turn == nullptr || attempt->stalls_at > now) continue;
    if (redis::PopsKeysApart(waiter->request->command())) {
      stalled_[attempt->group] = attempt;
      YieldTurn(*waiter);
    } else {  // it may wait for any of its groups, so none counts as stalled
      Queue& queue = *waiter->turn;
      EndTurn(*waiter);
      Pump(queue);
    }
  }
}

void Waiters::YieldTurn(Waiter& waiter) {
  Queue& queue = *waiter.turn;
  const Place& place = PlaceIn(waiter, queue);
  if (OwnerOf(waiter, place.key) != waiter.current->group) {
    const bool found_empty = place.key < waiter.current->first;
    if (found_empty && place.signals == queue.signals) queue.ready = false;
    EndTurn(waiter);
    return Pump(queue);
  }
  // The queue's own group is stalled, so its clients keep their order. Newcomers try other groups.
  if (!queue.has_untried) return;
  for (Waiter* other : queue.waiters) {
    const bool untried = other->current == nullptr && !other->found_empty;
    if (untried && BeginsHealthy(*other, queue)) StartTry(*other, nullptr);
  }
}

// Any reply of a group ends its stall. If that is -TIMEOUT, the next turn finds it stalled again.
void Waiters::EndStall(const TryRef& attempt) {
  attempt->stalls_at = Clock::Duration::max();
  stalled_.erase(attempt->group);
}

}  // namespace kdb::blocking
