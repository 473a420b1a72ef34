#include "pkg/blocking/tries.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "pkg/blocking/expiring_pops.h"
#include "pkg/blocking/probes.h"
#include "pkg/redis/databases.h"

namespace kdb::blocking {
namespace {

using Step = Try::Step;

// LMPOP and ZMPOP run once, so they can afford one step across groups. BLPOP tries too often.
bool TriesAllKeysAtOnce(const redis::Command& command) {
  return redis::ReadsStreams(command) || command.timeout_at == 0;
}

// A key whose elements are for rivals gets a probe of its own. If the client waited for the rivals
// instead, a backlog at its other keys would drain by one element in kYieldFor.
bool ProbesApart(const Waiter& waiter, size_t key, Clock::Duration now) {
  if (waiter.places.size() < 2) return false;
  const auto place = std::ranges::lower_bound(waiter.places, key, {}, &Place::key);
  return place != waiter.places.end() && place->key == key &&
         place->state().YieldsToRivals(place->seat, now) &&
         !TriesAllKeysAtOnce(waiter.request->command()) && HasProbe(*waiter.request);
}

// A slot migration can make a cross-shard transaction of a blocking pop's try. That fails if the
// groups' clocks differ, or if the router runs no such transactions.
bool RefusesKeysTogether(const redis::Command& command, routing::ReplyKind kind) {
  if (!redis::PopsKeysApart(command)) return false;
  const bool failed =
      kind == routing::ReplyKind::kRoundFailed || kind == routing::ReplyKind::kTooLarge;
  return kind == routing::ReplyKind::kNoRound || (failed && !TriesAllKeysAtOnce(command));
}

}  // namespace

Tries::Tries(Sender sender, const Clock& clock, Queues& queues, ReplyTo reply_to)
    : sender_(std::move(sender)),
      clock_(clock),
      queues_(queues),
      reply_to_(std::move(reply_to)),
      stalls_(sender_.shards) {}

void Tries::Admit(Waiter& waiter) {
  const Clock::Duration now = clock_.Monotonic();
  for (const Place& place : waiter.places) {
    if (stalls_.BeginsHealthy(*waiter.request, place.key)) continue;
    if (place.state().Detains(place.seat, now) && !ProbesApart(waiter, place.key, now)) {
      return queues_.Touch(*place.queue);
    }
  }
  if (!AwaitsRecheck(waiter, sender_.shards)) Start(waiter);
}

Clock::Duration Tries::Decide(Queue& queue) {
  const KeyQueue::Plan plan = queue.state.Decide(clock_.Monotonic(), [&](Contender& client) {
    const Waiter& waiter = Waiter::Of(client);
    return stalls_.any() && stalls_.BeginsStalled(*waiter.request, PlaceIn(waiter, queue).key);
  });
  ++last_batch_;
  for (const auto& [client, has_turn] : plan.tries) {
    Waiter& waiter = Waiter::Of(*client);
    Begin(waiter);
    if (has_turn) {
      waiter.turn = &queue;
      waiter.batch = last_batch_;
    }
    Send(waiter);
  }
  return plan.decide_at;
}

void Tries::Start(Waiter& waiter) {
  Begin(waiter);
  Send(waiter);
}

void Tries::Repeat(Waiter& waiter) {
  waiter.current->first = 0;
  Send(waiter);
}

void Tries::Begin(Waiter& waiter) {
  Drop(waiter);
  for (const Place& place : waiter.places) place.state().OnTryBegan(place.seat);
  waiter.current = std::make_shared<Try>(Try{&waiter, waiter.request, clock_.Monotonic()});
}

void Tries::Drop(Waiter& waiter) {
  EndTurn(waiter);
  if (waiter.current != nullptr) std::exchange(waiter.current, nullptr)->waiter = nullptr;
}

void Tries::EndTurn(Waiter& waiter, bool served) {
  Queue* queue = std::exchange(waiter.turn, nullptr);
  if (queue == nullptr) return;
  waiter.batch = 0;
  queue->state.OnTurnEnded(served);
  queues_.Touch(*queue);
}

// --- Steps.

// Sends the keys from `first` on that go in one op.
void Tries::Send(Waiter& waiter) {
  Try& attempt = *waiter.current;
  const Request& request = *attempt.request;
  size_t& last = attempt.last;
  last = std::min(attempt.first + 1, request.keys());
  attempt.group = request.OwnerOf(sender_.shards, attempt.first);
  if (!attempt.key_by_key) {
    if (TriesAllKeysAtOnce(request.command())) last = request.keys();
    const Clock::Duration now = clock_.Monotonic();
    while (last < request.keys() && request.OwnerOf(sender_.shards, last) == attempt.group &&
           !ProbesApart(waiter, last - 1, now) && !ProbesApart(waiter, last, now)) {
      ++last;
    }
  }
  BeginsWithProbe(waiter) ? SendProbe(waiter) : SendPop(waiter);
}

bool Tries::BeginsWithProbe(const Waiter& waiter) const {
  if (waiter.places.empty() || waiter.current->key_by_key) return false;
  const Clock::Duration now = clock_.Monotonic();
  if (ProbesApart(waiter, waiter.current->first, now)) return true;
  for (const Place& place : TriedPlaces(waiter)) {
    if (!place.state().ExpectsNothing(place.seat, now)) return false;
  }
  const Request& request = *waiter.request;
  if (!HasProbe(request)) return false;
  // A probe would let the client wait, although the groups may refuse its command.
  if (!waiter.found_empty && request.needs_finalization()) return false;
  return !redis::ReadsStreams(request.command()) ||
         (sender_.submit_transaction && !request.SpansGroups(sender_.shards));
}

void Tries::SendProbe(Waiter& waiter) {
  Try& attempt = *waiter.current;
  const Request& request = *attempt.request;
  attempt.step = Step::kProbe;
  if (redis::ReadsStreams(request.command())) {
    sender_.submit_transaction(ProbeOfStreams(request, /*with_consumer=*/!waiter.found_empty),
                               request.mode(), attempt.order, reply_to_(waiter.current));
  } else {
    const std::vector<std::string_view> args = ProbeOfKeys(request, attempt.first, attempt.last);
    sender_.shards.Submit(*redis::FindCommand(args[0]), args, request.mode(), attempt.order,
                          reply_to_(waiter.current));
  }
  // A try gives up its probe only once. Otherwise failing pushes could keep it from its other keys.
  NoteSent(waiter, attempt.followed_push ? Contender::Doing::kTrying : Contender::Doing::kProbing);
}

void Tries::SendPop(Waiter& waiter) {
  Try& attempt = *waiter.current;
  attempt.step = Step::kPop;
  bool promised = false;  // it takes the elements of one key only
  for (const Place& place : TriedPlaces(waiter))
    promised |= place.state().OnPopSent(promised ? 0 : waiter.count);
  SubmitPop(attempt, sender_, attempt.order, reply_to_(waiter.current));
  NoteSent(waiter, promised ? Contender::Doing::kPromised : Contender::Doing::kTrying);
}

void Tries::NoteSent(Waiter& waiter, Contender::Doing doing) {
  const Try& attempt = *waiter.current;
  const bool stalled = stalls_.Has(attempt.group);
  waiter.doing = doing;
  waiter.holds_until = stalled ? attempt.began : attempt.began + kStallAfter;
  if (waiter.turn == nullptr) return;
  const bool apart = redis::PopsKeysApart(attempt.request->command());
  if (apart && attempt.first > 0 && stalled) return YieldTurn(waiter);
  if (apart || attempt.request->SpansGroups(sender_.shards))
    stalls_.Watch(waiter.current, clock_.Monotonic());
}

// --- Pops that follow a push.

void Tries::Follow(std::vector<Push> pushes, const Sender& sender) {
  const Clock::Duration now = clock_.Monotonic();
  for (size_t next = 0; next < pushes.size(); ++next) {
    const Push push = pushes[next];
    queues_.ForEachOf(push.signal, [&](Queue& queue) {
      if (queue.state.kind() == KeyQueue::Kind::kReaders) return;
      auto can_follow = [&](Contender& client) {
        return CanFollow(Waiter::Of(client), queue, sender.shards);
      };
      for (Contender* client :
           queue.state.OnPush(push.elements, push.conditional, now, can_follow)) {
        Waiter& waiter = Waiter::Of(*client);
        SendAfterPush(waiter, queue, sender);
        NoteSent(waiter,
                 push.conditional ? Contender::Doing::kTrying : Contender::Doing::kPromised);
        const Request& request = *waiter.request;
        if (request.command().pop != redis::Pop::kListMove) continue;
        pushes.push_back(
            {redis::SignalName(request.mode().database, request.key(1), redis::Awaited::kList), 1,
             push.conditional});
      }
      if (queue.state.rivals().shared()) queues_.Touch(queue);
    });
  }
}

// If this replaces a probe with a turn, that queue lets another client look.
void Tries::SendAfterPush(Waiter& waiter, const Queue& queue, const Sender& sender) {
  const Request& request = *waiter.request;
  const auto [first, last] = NeighboursOf(request, PlaceIn(waiter, queue).key, sender.shards);
  Begin(waiter);
  Try& attempt = *waiter.current;
  attempt.step = Step::kPopAfterPush;
  attempt.followed_push = true;
  attempt.first = first;
  attempt.last = std::min(last, request.keys());
  attempt.group = request.OwnerOf(sender.shards, first);
  // A handle belongs to one thread, so the callback owns this one, and the pop is never withdrawn.
  auto order = std::make_unique<routing::ClientHandle>();
  routing::ClientHandle& client = *order;
  SubmitPop(attempt, sender, client,
            [order = std::move(order), done = reply_to_(waiter.current)](
                routing::Reply reply) mutable { done(std::move(reply)); });
}

// --- Replies.

Tries::Result Tries::OnReply(Try& attempt, routing::Reply& reply) {
  stalls_.OnReply(attempt);
  if (attempt.step != Step::kProbe) {
    const PopFacts facts = attempt.reads_facts ? TakeFacts(reply.bytes) : PopFacts();
    attempt.request->NoteRev(facts.rev);
    // A key of another type has a time to live too, but gives no element.
    if (facts.time_to_live && !reply.is_error())
      attempt.request->NoteExpiry(clock_.Monotonic() + *facts.time_to_live);
  }
  if (attempt.waiter == nullptr) {
    if (attempt.step != Step::kProbe) return Result::kUnwanted;
    OnLateProbe(attempt, reply.bytes);
    return Result::kPending;
  }
  Waiter& waiter = *attempt.waiter;
  const bool promised = waiter.doing == Contender::Doing::kPromised;
  if (promised) waiter.doing = Contender::Doing::kTrying;
  if (reply.kind == routing::ReplyKind::kTimeout || reply.kind == routing::ReplyKind::kAbandoned) {
    EndTurn(waiter);  // others need not wait for it
    return Result::kTimedOut;
  }
  return attempt.step == Step::kProbe ? OnProbed(waiter, reply.bytes)
                                      : OnPopped(waiter, reply, promised);
}

Tries::Result Tries::OnProbed(Waiter& waiter, std::string_view reply) {
  const Request& request = *waiter.request;
  const Finding finding =
      redis::ReadsStreams(request.command())
          ? ReadProbeOfStreams(request, /*with_consumer=*/!waiter.found_empty, reply)
          : ReadProbeOfKeys(reply);
  std::vector<size_t> passed;  // the keys at which older clients wait
  for (const Place& place : TriedPlaces(waiter)) {
    place.state().OnProbeAnswered(finding == Finding::kEmpty, reply.size() > kMaxProbeReplyBytes);
    if (finding != Finding::kElements) continue;
    if (place.state().OnProbeFoundElements(place.seat, clock_.Monotonic()))
      passed.push_back(place.key);
  }
  if (finding == Finding::kEmpty) return TryNextKeys(waiter);
  if (passed.empty() || waiter.ending != Contender::Ending::kNotYet) {
    SendPop(waiter);
    return Result::kPending;
  }
  // The client has seen elements before their signal came. It tries again after the older clients.
  Drop(waiter);
  waiter.gave_way = true;
  for (const Place& place : waiter.places) {
    place.state().OnGaveWay(place.seat, std::ranges::binary_search(passed, place.key));
    queues_.Touch(*place.queue);
  }
  return Result::kPending;
}

void Tries::OnLateProbe(const Try& attempt, std::string_view reply) {
  if (!ShowsElements(*attempt.request, reply)) return;
  const std::vector<Request::QueueId> ids = attempt.request->Queues();
  for (size_t key = attempt.first; key < attempt.last; ++key) {
    if (Queue* queue = queues_.Find(ids[key].name)) queue->state.OnLateProbeFoundElements();
  }
}

Tries::Result Tries::OnPopped(Waiter& waiter, const routing::Reply& reply, bool promised) {
  Try& attempt = *waiter.current;
  const redis::Command& command = attempt.request->command();
  const bool nothing = FoundNothing(reply.bytes);
  // The pop may have failed with its push, as on a full disk. That must not end the client's wait.
  const bool failed = reply.is_error() && reply.kind != routing::ReplyKind::kUnknown;
  const bool push_failed = attempt.step == Step::kPopAfterPush && (failed || nothing);
  // A deferred pop can overtake another thread's push, whose signal must count then.
  if (push_failed || (promised && nothing)) {
    for (const Place& place : TriedPlaces(waiter)) place.state().OnPromiseBroken();
  }
  if (push_failed) {
    Repeat(waiter);
    return Result::kPending;
  }
  if (attempt.request->IsCursors(reply.bytes)) {
    waiter.request = attempt.request->WithCursors(reply.bytes);
    return OnEmpty(waiter);
  }
  // As in Redis, a client keeps waiting for a key that has become something else meanwhile.
  const bool other_type = waiter.found_empty && reply.bytes.starts_with("-WRONGTYPE") &&
                          (redis::PopsKeysApart(command) || command.pop == redis::Pop::kStream);
  if (attempt.last - attempt.first > 1 &&
      (other_type || RefusesKeysTogether(command, reply.kind))) {
    attempt.key_by_key = true;
    Send(waiter);
    return Result::kPending;
  }
  if (other_type || nothing) return TryNextKeys(waiter);
  for (const Place& place : TriedPlaces(waiter)) place.state().OnServed(clock_.Monotonic());
  EndTurn(waiter, /*served=*/true);
  return Result::kAnswered;
}

Tries::Result Tries::TryNextKeys(Waiter& waiter) {
  Try& attempt = *waiter.current;
  attempt.first = attempt.last;
  if (attempt.first >= attempt.request->keys()) return OnEmpty(waiter);
  Send(waiter);
  return Result::kPending;
}

Tries::Result Tries::OnEmpty(Waiter& waiter) {
  Drop(waiter);
  waiter.found_empty = true;
  waiter.gave_way = false;
  const Clock::Duration now = clock_.Monotonic();
  bool missed = false;
  for (const Place& place : waiter.places) {
    missed |= place.state().OnEmpty(place.seat, now);
    queues_.Touch(*place.queue);
  }
  if (waiter.ending != Contender::Ending::kNotYet) return Result::kEmpty;
  queues_.Register(waiter.places);
  if (missed) Start(waiter);
  return Result::kPending;
}

// --- Stalls.

void Tries::FindStalls() {
  const Clock::Duration now = clock_.Monotonic();
  while (Waiter* waiter = stalls_.TakeOverdue(now)) {
    redis::PopsKeysApart(waiter->request->command()) ? YieldTurn(*waiter) : EndTurn(*waiter);
  }
}

// The waiter has a turn, and its try is at a stalled group.
void Tries::YieldTurn(Waiter& waiter) {
  Queue& queue = *waiter.turn;
  const Place& place = PlaceIn(waiter, queue);
  if (waiter.request->OwnerOf(sender_.shards, place.key) != waiter.current->group) {
    if (place.key < waiter.current->first) queue.state.OnKeyEmpty(place.seat);
    return EndTurn(waiter);
  }
  // The queue's own group is stalled, so its clients keep their order. Newcomers try other groups.
  for (Contender* client : queue.state.Untried()) {
    Waiter& other = Waiter::Of(*client);
    if (stalls_.BeginsHealthy(*other.request, PlaceIn(other, queue).key)) Start(other);
  }
}

}  // namespace kdb::blocking
