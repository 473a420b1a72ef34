// Sends the tries of blocked clients to the shard groups, and acts on their replies.
#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/blocking/expiring_pops.h"
#include "pkg/blocking/probes.h"
#include "pkg/blocking/waiters.h"
#include "pkg/redis/databases.h"
#include "pkg/redis/table/limit_rows.h"
#include "pkg/shard/database.h"

namespace kdb::blocking {
namespace {

constexpr size_t kLargestBatch = 256;
constexpr std::chrono::milliseconds kPauseAfterTimeout{100};
// Tries fail at once then, and each may cost the client's other groups a log entry.
constexpr std::chrono::milliseconds kPauseDuringRescue{500};

std::vector<std::string_view> Views(const std::vector<std::string>& args) {
  return {args.begin(), args.end()};
}

// LMPOP and ZMPOP run once, so they can afford one step across groups. BLPOP tries too often.
bool TriesAllKeysAtOnce(const redis::Command& command) {
  return redis::ReadsStreams(command) || command.timeout_at == 0;
}

uint64_t OwnerOfKey(const Shards& shards, const Request& request, size_t key) {
  if (key >= request.named_keys()) return 0;
  return shards.OwnerOf(shard::SlotOf(request.key(key), request.mode().database));
}

// Reads the reply to any form of the request's probe.
bool ShowsElements(const Request& request, std::string_view reply) {
  if (!redis::ReadsStreams(request.command())) return ReadProbeOfKeys(reply) == Finding::kElements;
  return ReadProbeOfStreams(request, /*with_consumer=*/false, reply) == Finding::kElements ||
         ReadProbeOfStreams(request, /*with_consumer=*/true, reply) == Finding::kElements;
}

}  // namespace

void Waiters::BeginTry(Waiter& waiter) {
  for (Place& place : waiter.places) {
    place.signals = place.queue->signals;
    if (waiter.current == nullptr) --place.queue->asleep;
  }
  waiter.current =
      std::make_shared<Try>(Try{waiter.client, waiter.request, parts_.clock.Monotonic()});
}

void Waiters::StartTry(Waiter& waiter, Queue* turn) {
  BeginTry(waiter);
  waiter.turn = turn;
  if (turn != nullptr) ++turn->turns;
  Send(waiter);
}

void Waiters::EndTurn(Waiter& waiter) {
  if (waiter.turn != nullptr) --std::exchange(waiter.turn, nullptr)->turns;
}

uint64_t Waiters::OwnerOf(const Waiter& waiter, size_t key) const {
  return OwnerOfKey(parts_.shards, *waiter.request, key);
}

// Sends the keys from `first` on that go in one op.
void Waiters::Send(Waiter& waiter) {
  const TryRef attempt = waiter.current;
  const Request& request = *attempt->request;
  const size_t first = attempt->first;
  size_t& last = attempt->last;
  last = std::min(first + 1, request.keys());
  attempt->group = OwnerOf(waiter, first);
  if (!attempt->key_by_key) {
    if (TriesAllKeysAtOnce(request.command())) last = request.keys();
    while (last < request.keys() && OwnerOf(waiter, last) == attempt->group) ++last;
  }
  ExpectsNothing(waiter) ? SendProbe(waiter) : SendPop(waiter);
}

std::span<const Waiters::Place> Waiters::TriedPlaces(const Waiter& waiter) {
  auto at = [&](size_t key) {
    return std::ranges::lower_bound(waiter.places, key, {}, &Place::key);
  };
  return {at(waiter.current->first), at(waiter.current->last)};
}

bool Waiters::ExpectsNothing(const Waiter& waiter) const {
  if (waiter.places.empty() || waiter.current->key_by_key) return false;
  for (const Place& place : TriedPlaces(waiter)) {
    const Queue& queue = *place.queue;
    if (queue.forecast.busy() || queue.probe_bytes > kMaxProbeReplyBytes) return false;
    const bool announced = queue.forecast.announced() || queue.unclaimed > 0;
    if (announced && !WouldPass(waiter, queue)) return false;
  }
  if (!HasProbe(*waiter.request)) return false;
  return !redis::ReadsStreams(waiter.request->command()) ||
         (parts_.submit_transaction && !SpansGroups(waiter));
}

// A try gives up its probe only once. Otherwise pushes that fail could keep it from its other keys.
bool Waiters::IsFree(const Waiter& waiter) {
  const Try* attempt = waiter.current.get();
  return waiter.ending == Ending::kNotYet &&
         (attempt == nullptr || (attempt->step == Step::kProbe && !attempt->followed_push));
}

bool Waiters::IsInDoubt(const Waiter& waiter) {
  return waiter.found_empty && waiter.ending == Ending::kNotYet && waiter.current != nullptr &&
         !waiter.current->has_element;
}

Clock::Duration Waiters::HoldOf(const Waiter& waiter) const {
  if (!IsInDoubt(waiter) || Stalled(waiter.current->group)) return {};
  return std::max<Clock::Duration>(waiter.current->began + kStallAfter - parts_.clock.Monotonic(),
                                   {});
}

bool Waiters::WouldPass(const Waiter& waiter, const Queue& queue) const {
  if (waiter.gave_way) return false;
  size_t visited = 0;
  for (const Waiter* older : queue.waiters) {
    if (older == &waiter) return false;
    if (older->current == nullptr) return true;
    const bool same_batch = waiter.turn != nullptr && older->turn == waiter.turn;
    if (!same_batch && HoldOf(*older) > Clock::Duration::zero()) return true;
    if (++visited == kLargestBatch) break;
  }
  return queue.asleep > (waiter.current == nullptr ? 1 : 0);  // any other sleeper may be older
}

void Waiters::SendProbe(Waiter& waiter) {
  Try& attempt = *waiter.current;
  const Request& request = *attempt.request;
  attempt.step = Step::kProbe;
  attempt.reads_expiry = false;
  if (redis::ReadsStreams(request.command())) {
    parts_.submit_transaction(ProbeOfStreams(request, /*with_consumer=*/!waiter.found_empty),
                              request.mode(), attempt.order, ReplyTo(waiter.current));
  } else {
    const std::vector<std::string_view> args = ProbeOfKeys(request, attempt.first, attempt.last);
    parts_.shards.Submit(*redis::FindCommand(args[0]), args, request.mode(), attempt.order,
                         ReplyTo(waiter.current));
  }
  WatchTurn(waiter);
}

void Waiters::SendPop(Waiter& waiter) {
  Try& attempt = *waiter.current;
  attempt.step = Step::kPop;
  for (const Place& place : TriedPlaces(waiter)) {
    Queue& queue = *place.queue;
    queue.forecast.NotePopSent();
    if (queue.unclaimed == 0 || std::exchange(attempt.has_element, true)) continue;
    queue.unclaimed -= std::min<size_t>(queue.unclaimed, attempt.request->count());
  }
  SubmitPop(attempt, {parts_.shards, parts_.submit_transaction}, attempt.order,
            ReplyTo(waiter.current));
  WatchTurn(waiter);
}

void Waiters::SubmitPop(Try& attempt, const Sender& sender, routing::ClientHandle& order,
                        routing::ReplyDone done) {
  const Request& request = *attempt.request;
  const size_t first = attempt.first, last = attempt.last;
  attempt.reads_expiry = sender.submit_transaction && ReadsExpiry(request, first, last);
  if (attempt.reads_expiry) {
    sender.submit_transaction(PopWithExpiry(request, first, last), request.mode(), order,
                              std::move(done));
  } else {
    sender.shards.Submit(request.TriedCommand(), Views(request.Cut(first, last)), request.mode(),
                         order, std::move(done));
  }
}

// The reply may come at once or on another thread, so it is posted. The task takes the try along,
// because only the waiters' thread may free its handle.
routing::ReplyDone Waiters::ReplyTo(TryRef attempt) {
  return [self = self_, &executor = parts_.executor,
          attempt = std::move(attempt)](routing::Reply reply) mutable {
    executor.Post([self, attempt = std::move(attempt), reply = std::move(reply)]() mutable {
      if (*self != nullptr) (*self)->OnReply(attempt, std::move(reply));
    });
  };
}

// --- Pops that follow a push. These functions run on the pusher's thread.

void Waiters::Follow(const routing::ShardOp& op, const Sender& sender) {
  if (blocked() == 0) return;
  std::vector<Push> pushes;
  std::map<std::string, size_t> positions;  // several pushes to a list give one signal
  ForEachPush(op, [&](Push push) {
    if (BucketOf(push.signal) == 0) return;
    const auto [position, is_new] = positions.try_emplace(push.signal, pushes.size());
    if (is_new) return pushes.push_back(std::move(push));
    pushes[position->second].elements += push.elements;
    pushes[position->second].conditional |= push.conditional;
  });
  if (pushes.empty()) return;
  MutexLock lock(mu_);
  if (*self_ == nullptr) return;
  while (!pushes.empty()) {
    for (const Push& push : std::exchange(pushes, {})) {
      ForEachQueue(push.signal, [&](Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
        if (!queue.wakes_all) FollowIn(queue, push, sender, pushes);
      });
    }
  }
}

// The push's signal serves the clients that this leaves out.
void Waiters::FollowIn(Queue& queue, const Push& push, const Sender& sender,
                       std::vector<Push>& pushes) {
  uint64_t elements = push.elements;
  size_t visited = 0;
  for (Waiter* waiter : queue.waiters) {
    if (++visited > kLargestBatch) return;
    if (!IsFree(*waiter)) {
      if (HoldOf(*waiter) == Clock::Duration::zero()) continue;
      if (!push.conditional) Defer(queue, elements);
      return;
    }
    if (!SendAfterPush(*waiter, queue, sender)) return;
    waiter->current->has_element = !push.conditional;
    const Request& request = *waiter->request;
    if (request.command().pop == redis::Pop::kListMove) {
      pushes.push_back(
          {redis::SignalName(request.mode().database, request.key(1), redis::Awaited::kList), 1,
           push.conditional});
    }
    if (elements <= request.count()) return queue.forecast.NoteFollowedPush();
    elements -= request.count();
  }
}

// This counts as the push's signal. The end of the try in doubt pumps the queue.
void Waiters::Defer(Queue& queue, size_t elements) {
  // A list signals only its first element, but a stream signals each entry.
  const bool is_stream = redis::ReadsStreams(queue.waiters.front()->request->command());
  if (queue.unclaimed == 0 || is_stream) queue.forecast.NoteFollowedPush();
  queue.unclaimed = std::min(queue.unclaimed + elements, kLargestBatch);
  ++queue.signals;
  queue.ready = true;
}

bool Waiters::SendAfterPush(Waiter& waiter, const Queue& queue, const Sender& sender) {
  const Request& request = *waiter.request;
  size_t first = PlaceIn(waiter, queue).key, last = first + 1;
  const uint64_t group = OwnerOfKey(sender.shards, request, first);
  auto is_there = [&](size_t key) { return OwnerOfKey(sender.shards, request, key) == group; };
  while (first > 0 && is_there(first - 1)) --first;
  while (last < request.named_keys() && is_there(last)) ++last;
  if (!redis::PopsKeysApart(request.command()) && last - first < request.named_keys()) return false;
  auto may_come_first = [&](const Place& place) {
    const Queue& other = *place.queue;
    return place.key < first && (!waiter.found_empty || other.ready || other.forecast.busy());
  };
  if (std::ranges::any_of(waiter.places, may_come_first)) return false;

  if (waiter.turn != nullptr) {  // its probe will not count, so another client has to look
    parts_.executor.Post(
        Guarded([this, name = waiter.turn->name]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
          if (const auto found = queues_.find(name); found != queues_.end()) Pump(found->second);
        }));
    EndTurn(waiter);
  }
  BeginTry(waiter);
  Try& attempt = *waiter.current;
  attempt.step = Step::kPopAfterPush;
  attempt.followed_push = true;
  attempt.first = first;
  attempt.last = std::min(last, request.keys());
  attempt.group = group;
  // A handle belongs to one thread, so the callback owns this one, and the pop is never withdrawn.
  auto order = std::make_unique<routing::ClientHandle>();
  routing::ClientHandle& client = *order;
  SubmitPop(attempt, sender, client,
            [order = std::move(order), done = ReplyTo(waiter.current)](
                routing::Reply reply) mutable { done(std::move(reply)); });
  return true;
}

// --- Replies.

Waiters::Waiter* Waiters::WaiterOf(const TryRef& attempt) {
  const auto found = waiters_.find(attempt->client);
  return found != waiters_.end() && found->second.current == attempt ? &found->second : nullptr;
}

void Waiters::OnReply(const TryRef& attempt, routing::Reply reply) {
  const Request& request = *attempt->request;
  {
    MutexLock lock(mu_);
    const bool expected_element = std::exchange(attempt->has_element, false);
    EndStall(attempt);
    if (attempt->reads_expiry) {
      const std::optional<std::chrono::milliseconds> left =
          TakeExpiry(attempt->last - attempt->first, reply.bytes);
      // A key of another type has a time to live too, but gives no element.
      if (left && !reply.is_error()) request.NoteExpiry(parts_.clock.Monotonic() + *left);
    }
    if (Waiter* waiter = WaiterOf(attempt)) {
      if (reply.kind == routing::ReplyKind::kTimeout ||
          reply.kind == routing::ReplyKind::kAbandoned) {
        return OnTimeout(*waiter, std::move(reply.bytes), reply.kind);
      }
      if (attempt->step == Step::kProbe) return OnProbed(*waiter, reply.bytes);
      if (expected_element && FoundNothing(reply.bytes)) {
        // A deferred pop can overtake another thread's push, whose signal must count then.
        for (const Place& place : TriedPlaces(*waiter)) place.queue->forecast.NoteFailedPush();
      }
      return OnPopped(*waiter, std::move(reply.bytes), reply.kind);
    }
    // Frequent pushes replace every probe. A backlog would stay unnoticed if these did not count.
    if (attempt->step == Step::kProbe && ShowsElements(request, reply.bytes)) {
      const std::vector<Request::QueueId> ids = request.Queues();
      for (size_t key = attempt->first; key < attempt->last; ++key) {
        const auto found = queues_.find(ids[key].name);
        if (found != queues_.end() && found->second.ready)
          found->second.forecast.NoteProbeFoundElements();
      }
    }
  }
  if (attempt->step != Step::kProbe && !KDB_MUTANT(late_element_dropped))
    PutBack(request, reply.bytes);
}

void Waiters::OnProbed(Waiter& waiter, std::string_view reply) {
  const Request& request = *waiter.request;
  const Finding finding =
      redis::ReadsStreams(request.command())
          ? ReadProbeOfStreams(request, /*with_consumer=*/!waiter.found_empty, reply)
          : ReadProbeOfKeys(reply);
  std::vector<Queue*> passed;
  for (const Place& place : TriedPlaces(waiter)) {
    Queue& queue = *place.queue;
    queue.probe_bytes = reply.size();
    if (finding == Finding::kEmpty) queue.batch = 1;
    if (finding != Finding::kElements) continue;
    queue.forecast.NoteProbeFoundElements();
    if (WouldPass(waiter, queue)) passed.push_back(&queue);
  }
  if (finding == Finding::kEmpty) return TryNextKeys(waiter);
  passed.empty() || waiter.ending != Ending::kNotYet ? SendPop(waiter) : GiveWay(waiter, passed);
}

// The client has seen elements before their signal came. It tries again after the older clients.
void Waiters::GiveWay(Waiter& waiter, const std::vector<Queue*>& queues) {
  EndTurn(waiter);
  waiter.current = nullptr;
  waiter.gave_way = true;
  for (const Place& place : waiter.places) ++place.queue->asleep;
  for (Queue* queue : queues) {
    queue->has_untried = true;
    Signal(*queue);
  }
  for (const Place& place : waiter.places) Pump(*place.queue);
}

void Waiters::TryNextKeys(Waiter& waiter) {
  Try& attempt = *waiter.current;
  attempt.first = attempt.last;
  attempt.first < attempt.request->keys() ? Send(waiter) : OnEmpty(waiter);
}

void Waiters::OnPopped(Waiter& waiter, std::string reply, routing::ReplyKind kind) {
  const TryRef attempt = waiter.current;
  const Request& request = *attempt->request;
  const size_t keys = attempt->last - attempt->first;
  // The pop may have failed with its push, as on a full disk. That must not end the client's wait.
  const bool failed = reply.starts_with('-') && kind != routing::ReplyKind::kUnknown;
  if (attempt->step == Step::kPopAfterPush && (failed || FoundNothing(reply))) {
    for (const Place& place : TriedPlaces(waiter)) place.queue->forecast.NoteFailedPush();
    attempt->first = 0;
    return Send(waiter);
  }
  if (request.IsCursors(reply)) {
    waiter.request = request.WithCursors(reply);
    Count(waiter, !waiter.places.empty());
    return OnEmpty(waiter);
  }
  // As in Redis, a client keeps waiting for a key that has become something else meanwhile.
  const bool apart = redis::PopsKeysApart(request.command());
  const bool other_type = waiter.found_empty && reply.starts_with("-WRONGTYPE") &&
                          (apart || request.command().pop == redis::Pop::kStream);
  // Groups that are still being upgraded run no op together. A move can also make a round of a
  // blocking pop's try, and that fails if the groups' clocks differ.
  const bool round_failed =
      kind == routing::ReplyKind::kRoundFailed || kind == routing::ReplyKind::kTooLarge;
  const bool refused = kind == routing::ReplyKind::kNoRound ||
                       (!TriesAllKeysAtOnce(request.command()) && round_failed);
  if (keys > 1 && (other_type || (apart && refused))) {
    attempt->key_by_key = true;
    return Send(waiter);
  }
  if (other_type || FoundNothing(reply)) return TryNextKeys(waiter);
  if (waiter.turn != nullptr) waiter.turn->batch = std::min(waiter.turn->batch + 1, kLargestBatch);
  Remove(waiter)(std::move(reply), attempt->began);
}

// A key that was signalled during the try may have got its elements after the try looked.
void Waiters::OnEmpty(Waiter& waiter) {
  EndTurn(waiter);
  waiter.current = nullptr;
  waiter.found_empty = true;
  bool missed = false;
  for (const Place& place : waiter.places) {
    ++place.queue->asleep;
    place.queue->forecast.NoteEmpty();
    const bool signalled = place.signals != place.queue->signals;
    if (!signalled) place.queue->ready = false;
    missed |= signalled && place.queue->wakes_all;
  }
  if (waiter.ending != Ending::kNotYet) return AnswerEmpty(waiter);
  Register(waiter);
  if (missed) StartTry(waiter, nullptr);
  for (const Place& place : waiter.places) Pump(*place.queue);
}

// Nothing was executed. The client keeps trying, but others need not wait for it.
void Waiters::OnTimeout(Waiter& waiter, std::string reply, routing::ReplyKind kind) {
  if (waiter.ending != Ending::kNotYet) {
    const Clock::Duration began = waiter.current->began;
    if (waiter.found_empty || waiter.ending == Ending::kDismissed) return AnswerEmpty(waiter);
    return Remove(waiter)(std::move(reply), began);
  }
  Queue* turn = waiter.turn;
  EndTurn(waiter);
  if (turn != nullptr) Pump(*turn);
  const auto pause =
      kind == routing::ReplyKind::kAbandoned ? kPauseDuringRescue : kPauseAfterTimeout;
  auto retry = [this, attempt = waiter.current]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    Waiter* still = WaiterOf(attempt);
    if (still == nullptr) return;
    attempt->first = 0;
    Send(*still);
  };
  parts_.executor.PostAfter(pause, Guarded(std::move(retry)));
}

// A limit can refuse a plain push, or delay it past its deadline. Database 0 has no limit.
void Waiters::PutBack(const Request& request, std::string_view reply) {
  std::vector<std::string> args = request.Undo(reply);
  if (args.empty() || *self_ == nullptr) return;
  std::vector<std::string> put_back = {std::string(redis::kKdbPutBack.name), "-1"};
  put_back.insert(put_back.end(), args.begin(), args.end());
  if (const std::optional<Clock::Duration> expiry = request.expiry()) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(*expiry - parts_.clock.Monotonic());
    put_back[1] = std::to_string(std::max<int64_t>(left.count(), 0));
    args = UndoWithExpiry(std::move(args), left);
  }
  const routing::ClientMode mode = request.mode();
  if (mode.database == 0) return SendPutBack(*redis::FindCommand(args[0]), args, mode, {});
  SendPutBack(redis::kKdbPutBack, put_back, {resp::Version::kResp2, mode.database},
              std::move(args));
}

void Waiters::SendPutBack(const redis::Command& command, const std::vector<std::string>& args,
                          routing::ClientMode mode, std::vector<std::string> if_older) {
  auto order = std::make_unique<routing::ClientHandle>();
  routing::ClientHandle& client = *order;
  auto done = [self = self_, order = std::move(order), database = mode.database,
               if_older = std::move(if_older)](const routing::Reply& reply) {
    if (*self == nullptr) return;
    // Both replies prove that nothing ran, so the second push cannot double the element.
    const bool older = reply.kind == routing::ReplyKind::kNeedsUpgrade ||
                       reply.bytes.starts_with("-ERR unknown command");
    if (older && !if_older.empty()) {
      return (*self)->SendPutBack(*redis::FindCommand(if_older[0]), if_older,
                                  {resp::Version::kResp2, database}, {});
    }
    (reply.is_error() ? (*self)->put_back_failures_ : (*self)->put_back_).Increment();
  };
  parts_.shards.Submit(command, Views(args), mode, client, std::move(done));
}

}  // namespace kdb::blocking
