// Carries out what the queues decide: sends the tries of blocked clients to the shard groups, and
// turns their replies into events of the queues.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/blocking/pushes.h"
#include "pkg/blocking/queues.h"
#include "pkg/blocking/shards.h"
#include "pkg/blocking/stalls.h"
#include "pkg/blocking/waiter.h"

namespace kdb::blocking {

// Not thread-safe. All functions but Follow run on the thread of the constructor's `sender`. They
// touch queues, so the caller settles the queues afterwards.
class Tries {
 public:
  // Returns the callback for a step's reply. That callback must not call OnReply at once.
  using ReplyTo = std::function<routing::ReplyDone(TryRef attempt)>;
  enum class Result : uint8_t {
    kPending,   // the try goes on, or a queue will start the next one
    kEmpty,     // all keys were empty, and the wait is ending
    kTimedOut,  // nothing was executed; the client keeps its try, and Repeat sends it again
    kAnswered,  // the reply is for the client
    kUnwanted,  // no client waits for the reply, which may have elements
  };

  // The shards, `clock` and `queues` outlive it.
  Tries(Sender sender, const Clock& clock, Queues& queues, ReplyTo reply_to);

  // Starts a newcomer's first try, unless older clients go first.
  void Admit(Waiter& waiter);
  // The waiter has no try.
  void Start(Waiter& waiter);
  void Repeat(Waiter& waiter);
  // Starts the tries that the queue wants. Returns when it has to decide again.
  Clock::Duration Decide(Queue& queue);
  // Sends pops after `pushes`, on the thread of `sender`.
  void Follow(std::vector<Push> pushes, const Sender& sender);
  // It may change `reply`.
  Result OnReply(Try& attempt, routing::Reply& reply);
  // The waiter no longer waits for its try.
  void Drop(Waiter& waiter);

  // Passes on the turns that have stalled. Call it at next_stall().
  void FindStalls();
  Clock::Duration next_stall() const { return stalls_.next_due(); }

 private:
  void Begin(Waiter& waiter);
  void Send(Waiter& waiter);
  bool BeginsWithProbe(const Waiter& waiter) const;
  void SendProbe(Waiter& waiter);
  void SendPop(Waiter& waiter);
  void SendAfterPush(Waiter& waiter, const Queue& queue, const Sender& sender);
  void NoteSent(Waiter& waiter, Contender::Doing doing);
  void EndTurn(Waiter& waiter, bool served = false);
  void YieldTurn(Waiter& waiter);

  Result OnProbed(Waiter& waiter, std::string_view reply);
  void OnLateProbe(const Try& attempt, std::string_view reply);
  Result OnPopped(Waiter& waiter, const routing::Reply& reply, bool promised);
  Result TryNextKeys(Waiter& waiter);
  Result OnEmpty(Waiter& waiter);

  const Sender sender_;
  const Clock& clock_;
  Queues& queues_;
  const ReplyTo reply_to_;
  Stalls stalls_;
  uint64_t last_batch_ = 0;
};

}  // namespace kdb::blocking
