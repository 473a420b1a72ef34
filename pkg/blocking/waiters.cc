#include "pkg/blocking/waiters.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "pkg/base/mutant.h"
#include "pkg/blocking/pushes.h"
#include "pkg/redis/demoted.h"
#include "pkg/resp/reply_writer.h"

namespace kdb::blocking {
namespace {

// Longer timeouts would overflow the clock.
constexpr std::chrono::milliseconds kLongestTimeout = std::chrono::years(100);
// Timers cannot be cancelled, so none is set further ahead.
constexpr std::chrono::seconds kLongestTimer{1};
constexpr std::chrono::milliseconds kPauseAfterTimeout{100};
// Tries fail at once then, and each may cost the client's other groups a log entry.
constexpr std::chrono::milliseconds kPauseDuringRescue{500};
constexpr std::chrono::milliseconds kEndNoticeEvery{100};

Clock::Duration DeadlineOf(const Request& request, const Clock& clock) {
  const std::chrono::milliseconds timeout{request.timeout_ms()};
  if (timeout.count() == 0) return kNever;
  return clock.Monotonic() + std::min(timeout, kLongestTimeout);
}

}  // namespace

Waiters::Waiters(const Parts& parts)
    : executor_(parts.executor),
      clock_(parts.clock),
      self_(std::make_shared<Waiters*>(this)),
      census_(parts.metrics),
      put_backs_(parts.shards, parts.executor, parts.clock, parts.metrics, parts.logger),
      queues_(parts.uplink, parts.receiver, parts.proxy),
      tries_({parts.shards, parts.submit_transaction}, parts.clock, queues_,
             [this](TryRef attempt) { return ReplyTo(std::move(attempt)); }),
      notice_(parts.uplink, parts.receiver) {}

void Waiters::Stop() {
  put_backs_.Stop();
  MutexLock lock(mu_);
  *self_ = nullptr;
  waiters_.clear();
}

// --- Clients.

void Waiters::Block(uint64_t client, RequestRef request, Done done) {
  MutexLock lock(mu_);
  if (*self_ == nullptr) return;
  if (demoted_) return done(std::string(redis::kDemotedReply), clock_.Monotonic());
  const bool waits = request->waits() && DeadlineOf(*request, clock_) <= last_deadline_;
  if (waits && places_ + request->keys() > kMaxAwaitedKeys) {
    return done(fmt::format("-ERR the clients of this proxy would wait for more than {} keys; "
                            "nothing was executed. Wait for fewer keys, or add proxies\r\n",
                            kMaxAwaitedKeys),
                clock_.Monotonic());
  }
  notice_.Cover(request);
  Waiter& waiter = waiters_[client];
  waiter.client = client;
  waiter.count = request->count();
  waiter.request = std::move(request);
  waiter.done = std::move(done);
  if (!waits) {
    waiter.ending = waiter.request->waits() ? Ending::kDismissed : Ending::kNull;
    return tries_.Start(waiter);
  }
  EnterLocked(waiter);
  PlanPollLocked(waiter);
  tries_.Admit(waiter);
  SettleLocked();
}

void Waiters::EnterLocked(Waiter& waiter) {
  const Request& request = *waiter.request;
  waiter.claim = queues_.NewClaim(clock_.Monotonic());
  const std::vector<Request::QueueId> ids = request.Queues();
  for (size_t key = 0; key < ids.size(); ++key) {
    Queue& queue = queues_.Open(ids[key].name, ids[key].wakes_all);
    if (queue.state.size() > 0 && &queue.state.youngest() == &waiter) continue;  // named twice
    waiter.places.push_back({&queue, queue.state.Join(waiter), key});
    if (queue.state.size() == 1 && key < request.keys()) census_.CountKey(queue);
    queues_.NoteChange(queue);
  }
  places_ += waiter.places.size();
  census_.CountClient(request, /*blocked=*/true);
  waiter.deadline = DeadlineOf(request, clock_);
  if (waiter.deadline != kNever) deadlines_.emplace(waiter.deadline, waiter.client);
}

void Waiters::PlanPollLocked(const Waiter& waiter) {
  const std::optional<Clock::Duration> interval = waiter.request->poll_interval();
  if (!interval) return;
  auto poll =
      [this, client = waiter.client, request = std::weak_ptr<const Request>(waiter.request)]()
          ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
            const auto found = waiters_.find(client);
            if (found == waiters_.end() || found->second.request != request.lock()) return;
            Waiter& same = found->second;
            if (same.current == nullptr && same.ending == Ending::kNotYet && LeadsAQueue(same)) {
              tries_.Start(same);
            }
            PlanPollLocked(same);
          };
  executor_.PostAfter(*interval, Guarded(std::move(poll)));
}

Waiters::Done Waiters::RemoveLocked(Waiter& waiter) {
  tries_.Drop(waiter);
  deadlines_.erase({waiter.deadline, waiter.client});
  places_ -= waiter.places.size();
  if (!waiter.places.empty()) census_.CountClient(*waiter.request, /*blocked=*/false);
  const Clock::Duration now = clock_.Monotonic();
  for (const auto& [queue, seat, key] : waiter.places) {
    queue->state.Leave(seat);
    queue->left_at = now;
    if (queue->state.size() == 0 && key < waiter.request->keys()) census_.CountKey(*queue);
    queues_.Touch(*queue);
  }
  return std::move(waiters_.extract(waiter.client).mapped().done);
}

void Waiters::Cancel(uint64_t client) {
  MutexLock lock(mu_);
  const auto found = waiters_.find(client);
  if (found == waiters_.end()) return;
  if (found->second.current != nullptr) found->second.current->order.Withdraw();
  RemoveLocked(found->second);
  SettleLocked();
}

bool Waiters::Unblock(uint64_t client, bool with_error) {
  MutexLock lock(mu_);
  if (!EndLocked(client, with_error ? Ending::kError : Ending::kNull)) return false;
  SettleLocked();
  return true;
}

void Waiters::Dismiss(uint64_t client) {
  MutexLock lock(mu_);
  if (EndLocked(client, Ending::kDismissed)) SettleLocked();
}

void Waiters::Drain(Clock::Duration until) {
  MutexLock lock(mu_);
  if (*self_ == nullptr) return;
  last_deadline_ = until;
  std::vector<uint64_t> clients;
  for (const auto& [client, waiter] : waiters_) {
    if (waiter.deadline > until) clients.push_back(client);
  }
  std::ranges::sort(clients);
  for (const uint64_t client : clients) EndLocked(client, Ending::kDismissed);
  SettleLocked();
}

void Waiters::SetDemoted(bool demoted) {
  MutexLock lock(mu_);
  if (*self_ == nullptr || std::exchange(demoted_, demoted) || !demoted) return;
  std::vector<uint64_t> clients;
  for (const auto& [client, waiter] : waiters_) clients.push_back(client);
  std::ranges::sort(clients);
  for (const uint64_t client : clients) EndLocked(client, Ending::kDemoted);
  SettleLocked();
  EndNoticeLocked();
}

void Waiters::EndNoticeLocked() {
  if (!demoted_ || notice_.TryToEnd()) return;
  auto again = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { EndNoticeLocked(); };
  executor_.PostAfter(kEndNoticeEvery, Guarded(again));
}

// Null says that the keys were empty. So it needs a try that found them so, and none in doubt.
bool Waiters::EndLocked(uint64_t client, Ending ending) {
  const auto found = waiters_.find(client);
  if (found == waiters_.end() || found->second.ending != Ending::kNotYet) return false;
  Waiter& waiter = found->second;
  waiter.ending = ending;
  if (waiter.current != nullptr) return true;
  const bool needs_no_try = waiter.found_empty || ending == Ending::kDemoted;
  needs_no_try ? AnswerEmptyLocked(waiter) : tries_.Start(waiter);
  return true;
}

void Waiters::AnswerEmptyLocked(Waiter& waiter) {
  std::string reply;
  resp::ReplyWriter writer(waiter.request->mode().version, reply);
  if (waiter.ending == Ending::kError) {
    writer.Error("UNBLOCKED client unblocked via CLIENT UNBLOCK");
  } else if (waiter.ending == Ending::kDemoted) {
    writer.Error(redis::kDemotedText);
  } else if (waiter.ending != Ending::kDismissed) {
    writer.NullArray();
  }
  RemoveLocked(waiter)(std::move(reply), clock_.Monotonic());
}

// --- Pushes and signals.

void Waiters::Follow(const routing::ShardOp& op, const Sender& sender) {
  if (blocked() == 0) return;
  std::vector<Push> pushes;
  std::map<std::string, size_t> positions;  // several pushes to a list give one signal
  ForEachPush(op, [&](Push push) {
    if (!census_.MayAwait(push.signal)) return;
    const auto [position, is_new] = positions.try_emplace(push.signal, pushes.size());
    if (is_new) return pushes.push_back(std::move(push));
    pushes[position->second].elements += push.elements;
    pushes[position->second].conditional |= push.conditional;
  });
  if (pushes.empty()) return;
  MutexLock lock(mu_);
  if (*self_ == nullptr) return;
  const bool was_posted = queues_.has_touched();
  tries_.Follow(std::move(pushes), sender);
  // Queues decide only on the executor, because their tries use its router.
  if (!was_posted && queues_.has_touched()) executor_.Post(Guarded([] {}));
}

void Waiters::Deliver(std::vector<pubsub::Happening> happenings) {
  std::erase_if(happenings, [](const auto& happening) { return !Queues::Concerns(happening); });
  if (happenings.empty()) return;
  auto take = [this, happenings = std::move(happenings)]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (const pubsub::Happening& happening : happenings) {
      queues_.Take(happening, clock_.Monotonic());
      SettleLocked();
    }
  };
  executor_.Post(Guarded(std::move(take)));
}

// --- Replies.

// The reply may come at once or on another thread, so it is posted. The task takes the try along,
// because only the waiters' thread may free its handle.
routing::ReplyDone Waiters::ReplyTo(TryRef attempt) {
  return [self = self_, &executor = executor_,
          attempt = std::move(attempt)](routing::Reply reply) mutable {
    executor.Post([self, attempt = std::move(attempt), reply = std::move(reply)]() mutable {
      if (*self != nullptr) (*self)->OnReply(attempt, std::move(reply));
    });
  };
}

void Waiters::OnReply(const TryRef& attempt, routing::Reply reply) {
  {
    MutexLock lock(mu_);
    Waiter* waiter = attempt->waiter;
    const Tries::Result result = tries_.OnReply(*attempt, reply);
    const bool fixed_ids = waiter != nullptr && waiter->request != attempt->request;
    if (fixed_ids && !waiter->places.empty()) census_.CountClient(*waiter->request, true);
    switch (result) {
      case Tries::Result::kEmpty:
        AnswerEmptyLocked(*waiter);
        return SettleLocked();
      case Tries::Result::kTimedOut:
        OnTimeoutLocked(*waiter, std::move(reply));
        return SettleLocked();
      case Tries::Result::kAnswered:
        RemoveLocked (*waiter)(std::move(reply.bytes), attempt->began);
        return SettleLocked();
      case Tries::Result::kPending:
        return SettleLocked();
      case Tries::Result::kUnwanted:
        break;
    }
  }
  const bool drops = KDB_MUTANT(late_element_dropped);
  if (!drops) PutBack(attempt->request, reply.bytes);
}

// Nothing was executed, so the client keeps trying.
void Waiters::OnTimeoutLocked(Waiter& waiter, routing::Reply reply) {
  if (waiter.ending != Ending::kNotYet) {
    const Clock::Duration began = waiter.current->began;
    const bool sent_away = waiter.ending == Ending::kDismissed || waiter.ending == Ending::kDemoted;
    if (waiter.found_empty || sent_away) return AnswerEmptyLocked(waiter);
    return RemoveLocked(waiter)(std::move(reply.bytes), began);
  }
  const bool in_rescue = reply.kind == routing::ReplyKind::kAbandoned;
  auto retry = [this, attempt = waiter.current]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (attempt->waiter != nullptr) tries_.Repeat(*attempt->waiter);
  };
  executor_.PostAfter(in_rescue ? kPauseDuringRescue : kPauseAfterTimeout,
                      Guarded(std::move(retry)));
}

// --- The executor.

Task Waiters::Guarded(Task work) {
  return [self = self_, work = std::move(work)]() mutable {
    Waiters* waiters = *self;
    if (waiters == nullptr) return;
    MutexLock lock(waiters->mu_);
    work();
    waiters->SettleLocked();
  };
}

void Waiters::SettleLocked() {
  const Clock::Duration now = clock_.Monotonic();
  queues_.Settle(now, [this](Queue& queue)
                          ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return tries_.Decide(queue); });
  // The reports wait for the tasks that are ready, so that many changes share one message.
  if (queues_.has_changes() && !std::exchange(reports_posted_, true)) {
    executor_.Post(Guarded([this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
      reports_posted_ = false;
      queues_.SendReports(clock_.Monotonic());
    }));
  }
  Clock::Duration due = std::min(queues_.next_due(), tries_.next_stall());
  if (!deadlines_.empty()) due = std::min(due, deadlines_.begin()->first);
  // A timer that is overdue already must stay, or each task would replace it before it fires.
  if (std::max(due, now) >= armed_) return;
  armed_ = std::clamp<Clock::Duration>(due, now, now + kLongestTimer);
  auto fire = [this, at = armed_]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (armed_ == at) OnTimeLocked();
  };
  executor_.PostAfter(armed_ - now, Guarded(fire));
}

void Waiters::OnTimeLocked() {
  armed_ = kNever;
  const Clock::Duration now = clock_.Monotonic();
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    EndLocked(deadlines_.extract(deadlines_.begin()).value().second, Ending::kNull);
  }
  tries_.FindStalls();
}

}  // namespace kdb::blocking
