#include "pkg/blocking/waiters.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/blocking/probes.h"
#include "pkg/resp/reply_writer.h"

namespace kdb::blocking {
namespace {

// Longer timeouts would overflow the clock.
constexpr std::chrono::milliseconds kLongestTimeout = std::chrono::years(100);
// Timers cannot be cancelled, so none is set further ahead.
constexpr std::chrono::seconds kLongestTimer{1};
constexpr uint64_t kWantsOutcome = 1;  // a ticket's client

Clock::Duration DeadlineOf(const Request& request, const Clock& clock) {
  const std::chrono::milliseconds timeout{request.timeout_ms()};
  if (timeout.count() == 0) return Clock::Duration::max();
  return clock.Monotonic() + std::min(timeout, kLongestTimeout);
}

}  // namespace

Waiters::Waiters(const Parts& parts)
    : parts_(parts),
      blocked_gauge_(parts.metrics.AddGauge("kdb_proxy_blocked_clients",
                                            "Clients in BLPOP or another blocking command")),
      put_back_(parts.metrics.AddCounter("kdb_proxy_put_back_total",
                                         "Pops that were undone because their client had left")),
      put_back_failures_(parts.metrics.AddCounter(
          "kdb_proxy_put_back_failures_total",
          "Pops that could not be undone after their client had left; their elements may be lost")),
      self_(std::make_shared<Waiters*>(this)) {}

void Waiters::Stop() {
  MutexLock lock(mu_);
  *self_ = nullptr;
  waiters_.clear();
}

Task Waiters::Guarded(Task work) {
  return [self = self_, work = std::move(work)]() mutable {
    if (*self == nullptr) return;
    MutexLock lock((*self)->mu_);
    work();
  };
}

void Waiters::Block(uint64_t client, RequestRef request, Done done) {
  MutexLock lock(mu_);
  if (*self_ == nullptr) return;
  const bool waits = request->waits() && DeadlineOf(*request, parts_.clock) <= last_deadline_;
  if (waits && places_ + request->keys() > kMaxAwaitedKeys) {
    return done(fmt::format("-ERR the clients of this proxy would wait for more than {} keys; "
                            "nothing was executed. Wait for fewer keys, or add proxies\r\n",
                            kMaxAwaitedKeys),
                parts_.clock.Monotonic());
  }
  Waiter& waiter =
      waiters_.emplace(client, Waiter{client, std::move(request), std::move(done)}).first->second;
  if (!waits) {
    waiter.ending = waiter.request->waits() ? Ending::kDismissed : Ending::kNull;
    return StartTry(waiter, nullptr);
  }
  Enter(waiter);
  // A newcomer lets older clients have their turn first.
  for (const Place& place : waiter.places) {
    if (!place.queue->ready || !WouldPass(waiter, *place.queue)) continue;
    if (BeginsHealthy(waiter, *place.queue)) continue;
    place.queue->has_untried = true;
    return Pump(*place.queue);
  }
  if (!AwaitsRecheck(waiter)) StartTry(waiter, nullptr);
}

void Waiters::Enter(Waiter& waiter) {
  const std::vector<Request::QueueId> ids = waiter.request->Queues();
  for (size_t key = 0; key < ids.size(); ++key) {
    const auto& [name, wakes_all] = ids[key];
    const bool of_key = key < waiter.request->keys();
    Queue& queue = queues_.try_emplace(name, Queue{name, wakes_all, of_key}).first->second;
    if (!queue.waiters.empty() && queue.waiters.back() == &waiter) continue;  // named twice
    waiter.places.push_back({&queue, queue.waiters.insert(queue.waiters.end(), &waiter), key});
    ++queue.asleep;
    if (queue.waiters.size() == 1) CountKey(queue);
  }
  places_ += waiter.places.size();
  Count(waiter, !waiter.request->needs_cursors());
  waiter.deadline = DeadlineOf(*waiter.request, parts_.clock);
  if (waiter.deadline == Clock::Duration::max()) return;
  deadlines_.emplace(waiter.deadline, waiter.client);
  Arm();
}

void Waiters::Count(Waiter& waiter, bool blocked) {
  if (std::exchange(waiter.counted, blocked) == blocked) return;
  auto step = [blocked](std::atomic<size_t>& count) { return blocked ? ++count : --count; };
  if (waiter.request->timeout_ms() != 0) step(counts_.with_timeout);
  blocked_gauge_.Set(static_cast<double>(step(counts_.clients)));
}

// A stream has one queue for XREAD, and one for each consumer group.
void Waiters::CountKey(const Queue& queue) {
  if (!queue.of_key) return;
  const std::string signal = SignalOf(queue.name);
  if (!queue.wakes_all) queue.waiters.empty() ? --BucketOf(signal) : ++BucketOf(signal);
  KeyUse& use = key_uses_[signal];
  auto step = [&queue](size_t& uses, std::atomic<size_t>& count) {
    if (queue.waiters.empty()) {
      if (--uses == 0) --count;
    } else if (uses++ == 0) {
      ++count;
    }
  };
  step(use.queues, counts_.keys);
  if (queue.name != signal) step(use.groups, counts_.group_keys);
  if (use.queues == 0) key_uses_.erase(signal);
}

Waiters::Done Waiters::Remove(Waiter& waiter) {
  EndTurn(waiter);
  const auto node = waiters_.extract(waiter.client);  // keeps it alive until the end
  deadlines_.erase({waiter.deadline, waiter.client});
  places_ -= waiter.places.size();
  Count(waiter, false);
  for (const Place& place : waiter.places) {
    place.queue->waiters.erase(place.at);
    if (waiter.current == nullptr) --place.queue->asleep;
    if (place.queue->waiters.empty()) CountKey(*place.queue);
  }
  for (const Place& place : waiter.places) {
    place.queue->waiters.empty() ? Rest(*place.queue) : Pump(*place.queue);
  }
  return std::move(waiter.done);
}

void Waiters::Cancel(uint64_t client) {
  MutexLock lock(mu_);
  const auto found = waiters_.find(client);
  if (found == waiters_.end()) return;
  if (found->second.current != nullptr) found->second.current->order.Withdraw();
  Remove(found->second);
}

bool Waiters::Unblock(uint64_t client, bool with_error) {
  MutexLock lock(mu_);
  return End(client, with_error ? Ending::kError : Ending::kNull);
}

void Waiters::Drain(Clock::Duration until) {
  MutexLock lock(mu_);
  last_deadline_ = until;
  std::vector<uint64_t> clients;
  for (const auto& [client, waiter] : waiters_) {
    if (waiter.deadline > until) clients.push_back(client);
  }
  std::ranges::sort(clients);
  for (const uint64_t client : clients) End(client, Ending::kDismissed);
}

// Null says that the keys were empty. So it needs a try that found them so, and none in doubt.
bool Waiters::End(uint64_t client, Ending ending) {
  const auto found = waiters_.find(client);
  if (found == waiters_.end() || found->second.ending != Ending::kNotYet) return false;
  Waiter& waiter = found->second;
  waiter.ending = ending;
  if (waiter.current != nullptr) return true;
  waiter.found_empty ? AnswerEmpty(waiter) : StartTry(waiter, nullptr);
  return true;
}

void Waiters::AnswerEmpty(Waiter& waiter) {
  std::string reply;
  resp::ReplyWriter writer(waiter.request->mode().version, reply);
  if (waiter.ending == Ending::kError) {
    writer.Error("UNBLOCKED client unblocked via CLIENT UNBLOCK");
  } else if (waiter.ending != Ending::kDismissed) {
    writer.NullArray();
  }
  Remove(waiter)(std::move(reply), parts_.clock.Monotonic());
}

// --- Signals.

// Elements may come before the leaders know of a key. So the confirmation counts as a signal.
void Waiters::Register(Waiter& waiter) {
  std::vector<pubsub::Change> names;
  for (const Place& place : waiter.places) {
    if (!std::exchange(place.queue->registered, true))
      names.push_back({pubsubpb::SIGNAL, SignalOf(place.queue->name)});
  }
  if (names.empty()) return;
  const auto changes = std::make_shared<const std::vector<pubsub::Change>>(std::move(names));
  registering_.emplace(++last_ticket_, changes);
  parts_.uplink.Subscribe({parts_.receiver, kWantsOutcome, last_ticket_}, changes);
}

void Waiters::Deliver(std::vector<pubsub::Happening> happenings) {
  std::erase_if(happenings, [](const pubsub::Happening& happening) {
    const auto* message = std::get_if<pubsub::MessageRef>(&happening);
    return message != nullptr && (*message)->kind() != pubsubpb::SIGNAL;
  });
  if (happenings.empty()) return;
  auto take = [this, happenings = std::move(happenings)]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (const pubsub::Happening& happening : happenings) Take(happening);
  };
  parts_.executor.Post(Guarded(std::move(take)));
}

void Waiters::Take(const pubsub::Happening& happening) {
  if (const auto* message = std::get_if<pubsub::MessageRef>(&happening)) {
    ForEachQueue((*message)->channel(), [this](Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
      queue.forecast.NoteSignal() ? Signal(queue) : RecheckLater(queue);
    });
  } else if (const auto* outcome = std::get_if<pubsub::Outcome>(&happening)) {
    const auto confirmed = registering_.extract(outcome->ticket.number);
    if (confirmed.empty() || KDB_MUTANT(no_try_after_registering)) return;
    for (const pubsub::Change& change : *confirmed.mapped()) {
      ForEachQueue(change.name,
                   [this](Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { Signal(queue); });
    }
  } else {  // any signal may have been lost
    for (auto& [name, queue] : queues_) Signal(queue);
  }
}

void Waiters::ForEachQueue(const std::string& signal, absl::FunctionRef<void(Queue&)> visit) {
  for (auto at = queues_.lower_bound(signal); at != queues_.end() && at->first.starts_with(signal);
       ++at) {
    visit(at->second);
  }
}

// This only starts tries, so no queue or waiter goes away meanwhile.
void Waiters::Signal(Queue& queue) {
  ++queue.signals;
  if (!queue.wakes_all) {
    queue.ready = true;
    return Pump(queue);
  }
  for (Waiter* waiter : queue.waiters) {
    if (queue.asleep == 0) return;
    if (waiter->current == nullptr) StartTry(*waiter, nullptr);
  }
}

void Waiters::RecheckLater(Queue& queue) {
  if (std::exchange(queue.rechecks, true)) return;
  auto recheck = [this, name = queue.name]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const auto found = queues_.find(name);
    if (found == queues_.end()) return;
    found->second.rechecks = false;
    found->second.has_untried = true;
    Signal(found->second);
  };
  parts_.executor.PostAfter(kRecheckAfter, Guarded(std::move(recheck)));
}

// Older clients sleep at all its keys, so no element there is for it. With keys of several groups,
// it needs a try before its pop can follow a push.
bool Waiters::AwaitsRecheck(const Waiter& waiter) const {
  bool rechecks = false;
  for (const Place& place : waiter.places) {
    const Queue& queue = *place.queue;
    if (!queue.of_key) continue;
    if (queue.asleep == 1 || OwnerOf(waiter, place.key) != OwnerOf(waiter, 0)) return false;
    rechecks |= queue.rechecks;
  }
  return rechecks && HasProbe(*waiter.request);
}

// While the key may have elements, the oldest clients try, in batches that double.
void Waiters::Pump(Queue& queue) {
  if (!queue.ready) {
    queue.batch = 1;
    queue.unclaimed = 0;
    if (!std::exchange(queue.has_untried, false)) return;
    for (Waiter* waiter : queue.waiters) {
      if (waiter->current == nullptr && !waiter->found_empty) StartTry(*waiter, nullptr);
    }
    return;
  }
  if (queue.turns > 0) return;
  // A further pop would be in doubt and defer more pushes, and under load that would never end.
  const bool claims = queue.unclaimed > 0;
  const size_t batch = claims ? queue.unclaimed : queue.batch;
  for (Waiter* waiter : queue.waiters) {
    if (queue.turns == batch || queue.asleep == 0) return;
    if (claims && queue.unclaimed == 0 && queue.turns > 0) return;
    if (waiter->current == nullptr) {
      StartTry(*waiter, BeginsStalled(*waiter, queue) ? nullptr : &queue);
    } else if (const Clock::Duration hold = HoldOf(*waiter); hold > Clock::Duration::zero()) {
      return PumpAfter(queue, hold);  // the end of that try pumps it sooner
    }
  }
}

void Waiters::PumpAfter(Queue& queue, Clock::Duration delay) {
  if (std::exchange(queue.held, true)) return;
  auto pump = [this, name = queue.name]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const auto found = queues_.find(name);
    if (found == queues_.end()) return;
    found->second.held = false;
    Pump(found->second);
  };
  parts_.executor.PostAfter(delay, Guarded(std::move(pump)));
}

// --- Time.

// The queue has lost its last client.
void Waiters::Rest(Queue& queue) {
  if (!queue.registered) {
    queues_.erase(std::string(queue.name));
    return;
  }
  queue.unclaimed = 0;
  queue.emptied = parts_.clock.Monotonic();
  if (std::exchange(queue.lingers, true)) return;
  lingering_.emplace_back(queue.emptied + kLinger, &queue);
  Arm();
}

void Waiters::Arm() {
  Clock::Duration due = Clock::Duration::max();
  if (!deadlines_.empty()) due = deadlines_.begin()->first;
  if (!lingering_.empty()) due = std::min(due, lingering_.front().first);
  if (!turns_.empty()) due = std::min(due, turns_.front().first);
  if (due >= armed_) return;
  const Clock::Duration now = parts_.clock.Monotonic();
  armed_ = std::clamp<Clock::Duration>(due, now, now + kLongestTimer);
  auto fire = [this, at = armed_]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (armed_ == at) OnTime();
  };
  parts_.executor.PostAfter(armed_ - now, Guarded(fire));
}

void Waiters::OnTime() {
  armed_ = Clock::Duration::max();
  const Clock::Duration now = parts_.clock.Monotonic();
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    End(deadlines_.extract(deadlines_.begin()).value().second, Ending::kNull);
  }
  FindStalls(now);
  std::vector<pubsub::Change> unused;
  while (!lingering_.empty() && lingering_.front().first <= now) {
    Queue& queue = *lingering_.front().second;
    lingering_.pop_front();
    if (!queue.waiters.empty()) {
      queue.lingers = false;
    } else if (queue.emptied + kLinger > now) {
      lingering_.emplace_back(now + kLinger, &queue);
    } else {
      unused.push_back({pubsubpb::SIGNAL, SignalOf(queue.name), /*more=*/false});
      queues_.erase(std::string(queue.name));
    }
  }
  if (!unused.empty()) {
    parts_.uplink.Subscribe({parts_.receiver},
                            std::make_shared<const std::vector<pubsub::Change>>(std::move(unused)));
  }
  Arm();
}

}  // namespace kdb::blocking
