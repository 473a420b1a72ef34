// Sends the tries of blocked clients to the shard groups, and acts on their replies.
#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/blocking/expiring_pops.h"
#include "pkg/blocking/waiters.h"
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

}  // namespace

void Waiters::StartTry(Waiter& waiter, Queue* turn) {
  for (Place& place : waiter.places) {
    place.signals = place.queue->signals;
    --place.queue->asleep;
  }
  waiter.turn = turn;
  if (turn != nullptr) ++turn->turns;
  waiter.current =
      std::make_shared<Try>(Try{waiter.client, waiter.request, parts_.clock.Monotonic()});
  Send(waiter);
}

void Waiters::EndTurn(Waiter& waiter) {
  if (waiter.turn != nullptr) --std::exchange(waiter.turn, nullptr)->turns;
}

uint64_t Waiters::OwnerOf(const Waiter& waiter, size_t key) const {
  const Request& request = *waiter.request;
  if (key >= request.named_keys()) return 0;
  return parts_.shards.OwnerOf(shard::SlotOf(request.key(key), request.mode().database));
}

// Sends the keys from `first` on that go in one op. The reply is posted: it may come at once.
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
  auto done = [self = self_, &executor = parts_.executor, attempt](routing::Reply reply) {
    executor.Post([self, attempt, reply = std::move(reply)]() mutable {
      if (*self != nullptr) (*self)->OnReply(attempt, std::move(reply.bytes), reply.kind);
    });
  };
  attempt->reads_expiry = parts_.submit_transaction && ReadsExpiry(request, first, last);
  if (attempt->reads_expiry) {
    parts_.submit_transaction(PopWithExpiry(request, first, last), request.mode(), attempt->order,
                              std::move(done));
  } else {
    parts_.shards.Submit(request.TriedCommand(), Views(request.Cut(first, last)), request.mode(),
                         attempt->order, std::move(done));
  }
  WatchTurn(waiter);
}

Waiters::Waiter* Waiters::WaiterOf(const TryRef& attempt) {
  const auto found = waiters_.find(attempt->client);
  return found != waiters_.end() && found->second.current == attempt ? &found->second : nullptr;
}

void Waiters::OnReply(const TryRef& attempt, std::string reply, routing::ReplyKind kind) {
  EndStall(attempt);
  const Request& request = *attempt->request;
  const size_t keys = attempt->last - attempt->first;
  if (attempt->reads_expiry) {
    const std::optional<std::chrono::milliseconds> left = TakeExpiry(keys, reply);
    // A key of another type has a time to live too, but gives no element.
    if (left && !reply.starts_with('-')) request.NoteExpiry(parts_.clock.Monotonic() + *left);
  }
  Waiter* waiter = WaiterOf(attempt);
  if (waiter == nullptr) {
    return PutBack(request, KDB_MUTANT(late_element_dropped) ? std::string_view() : reply);
  }
  if (request.IsCursors(reply)) {
    waiter->request = request.WithCursors(reply);
    Count(*waiter, !waiter->places.empty());
    return OnEmpty(*waiter);
  }
  // As in Redis, a client keeps waiting for a key that has become something else meanwhile.
  const bool apart = redis::PopsKeysApart(request.command());
  const bool other_type = waiter->found_empty && reply.starts_with("-WRONGTYPE") &&
                          (apart || request.command().pop == redis::Pop::kStream);
  // Groups that are still being upgraded run no op together. A move can also make a round of a
  // blocking pop's try, and that fails if the groups' clocks differ.
  const bool round_failed =
      kind == routing::ReplyKind::kRoundFailed || kind == routing::ReplyKind::kTooLarge;
  const bool refused = kind == routing::ReplyKind::kNoRound ||
                       (!TriesAllKeysAtOnce(request.command()) && round_failed);
  if (keys > 1 && (other_type || (apart && refused))) {
    attempt->key_by_key = true;
    return Send(*waiter);
  }
  if (other_type || FoundNothing(reply)) {
    attempt->first = attempt->last;
    return attempt->first < request.keys() ? Send(*waiter) : OnEmpty(*waiter);
  }
  if (kind == routing::ReplyKind::kTimeout || kind == routing::ReplyKind::kAbandoned) {
    return OnTimeout(*waiter, std::move(reply), kind);
  }
  if (waiter->turn != nullptr)
    waiter->turn->batch = std::min(waiter->turn->batch + 1, kLargestBatch);
  Remove (*waiter)(std::move(reply), attempt->began);
}

// A key that was signalled during the try may have got its elements after the try looked.
void Waiters::OnEmpty(Waiter& waiter) {
  EndTurn(waiter);
  waiter.current = nullptr;
  waiter.found_empty = true;
  bool missed = false;
  for (const Place& place : waiter.places) {
    ++place.queue->asleep;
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
    return waiter.found_empty ? AnswerEmpty(waiter) : Remove(waiter)(std::move(reply), began);
  }
  Queue* turn = waiter.turn;
  EndTurn(waiter);
  if (turn != nullptr) Pump(*turn);
  const auto pause =
      kind == routing::ReplyKind::kAbandoned ? kPauseDuringRescue : kPauseAfterTimeout;
  parts_.executor.PostAfter(pause, [self = self_, attempt = waiter.current] {
    Waiter* still = *self == nullptr ? nullptr : (*self)->WaiterOf(attempt);
    if (still == nullptr) return;
    attempt->first = 0;
    (*self)->Send(*still);
  });
}

void Waiters::PutBack(const Request& request, std::string_view reply) {
  std::vector<std::string> args = request.Undo(reply);
  if (args.empty() || *self_ == nullptr) return;
  auto order = std::make_unique<routing::ClientHandle>();
  routing::ClientHandle& client = *order;
  auto done = [self = self_, order = std::move(order)](const std::string& result) {
    if (*self == nullptr) return;
    (result.starts_with('-') ? (*self)->put_back_failures_ : (*self)->put_back_).Increment();
  };
  if (const std::optional<Clock::Duration> expiry = request.expiry()) {
    const Clock::Duration left = *expiry - parts_.clock.Monotonic();
    args = UndoWithExpiry(std::move(args), std::chrono::ceil<std::chrono::milliseconds>(left));
  }
  parts_.shards.Submit(*redis::FindCommand(args[0]), Views(args), request.mode(), client,
                       std::move(done));
}

}  // namespace kdb::blocking
