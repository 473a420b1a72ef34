// The blocked clients of one proxy. Shard groups know nothing of them: they run a blocking command
// once, which is a try, and signal when a key gets elements. README.md has the rules.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/mutex.h"
#include "pkg/blocking/forecast.h"
#include "pkg/blocking/pushes.h"
#include "pkg/blocking/request.h"
#include "pkg/blocking/shards.h"
#include "pkg/obs/metrics.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::blocking {

// Over all clients of a proxy, each counting its own keys. A key takes some 300 bytes.
inline constexpr size_t kMaxAwaitedKeys = 200'000;
// Leaders keep signalling a key this long after its last client left: workers come back at once.
inline constexpr std::chrono::seconds kLinger{5};
// A group that takes longer to answer a turn counts as stalled, until that answer comes.
inline constexpr std::chrono::milliseconds kStallAfter{100};
// The signals of pushes that pops have followed are collected this long, and share one probe.
inline constexpr std::chrono::milliseconds kRecheckAfter{20};

// For INFO. Any thread may read them.
struct WaiterCounts {
  std::atomic<size_t> clients = 0;
  std::atomic<size_t> with_timeout = 0;
  std::atomic<size_t> keys = 0;        // distinct ones
  std::atomic<size_t> group_keys = 0;  // those of them that XREADGROUP waits for
};

// It is used on `executor`, but any thread may call Follow and Deliver, and read the counts. Queues
// of keys are in waiters.cc, tries in waiters_tries.cc, and stalled groups in waiters_stalls.cc.
class Waiters final : public pubsub::Receiver {
 public:
  // All outlive it. `receiver` is its number at the uplink.
  struct Parts {
    Shards& shards;
    pubsub::Uplink& uplink;
    size_t receiver;
    Executor& executor;
    const Clock& clock;
    obs::Registry& metrics;
    // Without it, a key that is put back may lose its time to live, and streams have no probes.
    SubmitTransaction submit_transaction = nullptr;
  };
  // Gets one reply. `since` is when the client stopped waiting, for its latency. It must not call
  // the waiters. An empty reply dismisses the client: its connection must close without a reply.
  using Done = absl::AnyInvocable<void(std::string reply, Clock::Duration since)>;
  // Shared by the client's connection, which may have to put the reply back, and its tries.
  using RequestRef = std::shared_ptr<const Request>;

  explicit Waiters(const Parts& parts);
  ~Waiters() override { Stop(); }
  Waiters(const Waiters&) = delete;
  Waiters& operator=(const Waiters&) = delete;

  // The client's earlier commands are answered, and it has no other request here.
  void Block(uint64_t client, RequestRef request, Done done);
  // The router of `sender` has just queued `op`. If that pushes to awaited keys, this sends the
  // pops of their oldest clients after it. Call it on that router's thread.
  void Follow(const routing::ShardOp& op, const Sender& sender);
  // The client is gone. An element that its try still takes is put back.
  void Cancel(uint64_t client);
  // CLIENT UNBLOCK. Returns whether the client was blocked. A try under way may still serve it.
  bool Unblock(uint64_t client, bool with_error);
  // Returns the elements of a reply that nobody will read to their key.
  void PutBack(const Request& request, std::string_view reply);
  // Dismisses the clients whose timeout ends after `until`, and later such clients after one try.
  // A client whose try takes an element still gets that element.
  void Drain(Clock::Duration until);
  // Drops all clients, and uses none of its parts but the executor from now on.
  void Stop();

  // XREAD with "$" counts only once its ids are fixed: an entry may be skipped until then.
  size_t blocked() const { return counts_.clients.load(); }
  const WaiterCounts& counts() const { return counts_; }
  void Deliver(std::vector<pubsub::Happening> happenings) override;

 private:
  struct Waiter;
  // The clients that wait for one key, oldest first.
  struct Queue {
    std::string name;  // this and the next are as in Request::QueueId
    bool wakes_all = false;
    bool of_key = true;  // false for the queue of flushes
    std::list<Waiter*> waiters = {};
    size_t asleep = 0;      // waiters without a try under way
    uint64_t signals = 0;   // so far
    bool ready = false;     // no try has found the key empty since the last signal
    size_t turns = 0;       // tries under way that it has started
    size_t batch = 1;       // how many it starts at once
    size_t unclaimed = 0;   // elements of pushes whose pops had to wait for an older client
    bool rechecks = false;  // a timer will signal it
    bool held = false;      // a timer will pump it
    bool has_untried = false;
    bool registered = false;  // the uplink knows of it
    bool lingers = false;     // it is in lingering_
    Clock::Duration emptied{};
    Forecast forecast = {};
    size_t probe_bytes = 0;  // of the last reply to a probe
  };
  struct Place {
    Queue* queue = nullptr;
    std::list<Waiter*>::iterator at;
    size_t key = 0;        // its number in the request
    uint64_t signals = 0;  // of the queue, when the last try began
  };
  enum class Step : uint8_t { kProbe, kPop, kPopAfterPush };
  // Runs the command once. BLPOP and its like take their keys in order, one shard group at a time.
  struct Try {
    uint64_t client = 0;
    RequestRef request;
    Clock::Duration began{};
    routing::ClientHandle order = {};
    Step step = Step::kPop;      // the one under way
    bool followed_push = false;  // it began with kPopAfterPush
    bool has_element = false;    // a push brings one for the pop under way
    size_t first = 0;            // the keys under way are [first, last)
    size_t last = 0;
    bool key_by_key = false;                             // owners or types have changed under it
    bool reads_expiry = false;                           // the keys under way went in a transaction
    uint64_t group = 0;                                  // their owner
    Clock::Duration stalls_at = Clock::Duration::max();  // set only while a turn awaits a reply
  };
  // Shared by its waiter and the router's callback, either of which may end first.
  using TryRef = std::shared_ptr<Try>;
  enum class Ending : uint8_t { kNotYet, kNull, kError, kDismissed };
  struct Waiter {
    uint64_t client = 0;
    RequestRef request;
    Done done;
    std::vector<Place> places = {};
    Clock::Duration deadline = Clock::Duration::max();
    TryRef current = nullptr;
    Queue* turn = nullptr;  // the queue that started the current try
    bool found_empty = false;
    bool gave_way = false;  // it has left elements to older clients, which it does only once
    bool counted = false;   // in counts_
    Ending ending = Ending::kNotYet;
  };

  // Returns a task that runs `work` under the lock, unless the waiters have stopped by then.
  Task Guarded(Task work);
  std::atomic<uint32_t>& BucketOf(const std::string& signal) {
    return awaited_[std::hash<std::string>()(signal) % awaited_.size()];
  }

  void Enter(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Count(Waiter& waiter, bool blocked) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The queue has got its first client, or lost its last one.
  void CountKey(const Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Removes the waiter. The returned function has not been called.
  Done Remove(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns whether the client was waiting.
  bool End(uint64_t client, Ending ending) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void AnswerEmpty(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Register(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Take(const pubsub::Happening& happening) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void ForEachQueue(const std::string& signal, absl::FunctionRef<void(Queue&)> visit)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Signal(Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void RecheckLater(Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Whether a newcomer can leave its first try to a recheck.
  bool AwaitsRecheck(const Waiter& waiter) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Pump(Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void PumpAfter(Queue& queue, Clock::Duration delay) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Rest(Queue& queue) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Arm() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnTime() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  void BeginTry(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void StartTry(Waiter& waiter, Queue* turn) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Send(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void SendProbe(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void SendPop(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  static void SubmitPop(Try& attempt, const Sender& sender, routing::ClientHandle& order,
                        routing::ReplyDone done);
  routing::ReplyDone ReplyTo(TryRef attempt);
  // Returns the places of the keys that its try has under way.
  static std::span<const Place> TriedPlaces(const Waiter& waiter);
  bool ExpectsNothing(const Waiter& waiter) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Whether it has no pop under way, so that one may follow a push.
  static bool IsFree(const Waiter& waiter);
  // Whether it is blocked, and its try under way may find nothing. Younger clients wait for that.
  static bool IsInDoubt(const Waiter& waiter);
  // Returns how much longer their tries wait for it. Zero: they may go ahead.
  Clock::Duration HoldOf(const Waiter& waiter) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Whether an older client of the queue sleeps, or holds it up from outside its batch.
  bool WouldPass(const Waiter& waiter, const Queue& queue) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Appends the pushes of the moves that it sends to `pushes`.
  void FollowIn(Queue& queue, const Push& push, const Sender& sender, std::vector<Push>& pushes)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Leaves a push's elements to the queue's next batch.
  static void Defer(Queue& queue, size_t elements);
  // Returns false if the waiter's pop cannot go with a push to this queue.
  bool SendAfterPush(Waiter& waiter, const Queue& queue, const Sender& sender)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  Waiter* WaiterOf(const TryRef& attempt) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnReply(const TryRef& attempt, routing::Reply reply) ABSL_LOCKS_EXCLUDED(mu_);
  void OnProbed(Waiter& waiter, std::string_view reply) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnPopped(Waiter& waiter, std::string reply, routing::ReplyKind kind)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void GiveWay(Waiter& waiter, const std::vector<Queue*>& queues)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void TryNextKeys(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnEmpty(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnTimeout(Waiter& waiter, std::string reply, routing::ReplyKind kind)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  static void EndTurn(Waiter& waiter);

  uint64_t OwnerOf(const Waiter& waiter, size_t key) const;
  // Whether its try is one op that needs several groups, like BLMOVE's.
  bool SpansGroups(const Waiter& waiter) const;
  bool Stalled(uint64_t group) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Whether the waiter's first key is in a stalled group, and the queue's key is not. Its try must
  // not take the queue's turn.
  bool BeginsStalled(const Waiter& waiter, const Queue& queue) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The reverse. It need not wait for the queue's turns.
  bool BeginsHealthy(const Waiter& waiter, const Queue& queue) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  static const Place& PlaceIn(const Waiter& waiter, const Queue& queue);
  // Call it when a try has been sent to a group.
  void WatchTurn(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void FindStalls(Clock::Duration now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The waiter has a turn, and its try is at a stalled group.
  void YieldTurn(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void EndStall(const TryRef& attempt) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // `if_older` is sent next if the group does not know `command`; it may be empty.
  void SendPutBack(const redis::Command& command, const std::vector<std::string>& args,
                   routing::ClientMode mode, std::vector<std::string> if_older);

  const Parts parts_;
  obs::Gauge& blocked_gauge_;
  obs::Counter& put_back_;
  obs::Counter& put_back_failures_;
  // Shared with posted tasks, which outlive this object: null once it has stopped.
  const std::shared_ptr<Waiters*> self_;

  // Counts the awaited keys by a hash, so that a push to another key seldom takes the lock.
  std::array<std::atomic<uint32_t>, 4096> awaited_ = {};
  WaiterCounts counts_;

  // No push is submitted under it, because the router would call Follow.
  Mutex mu_;
  std::unordered_map<uint64_t, Waiter> waiters_ ABSL_GUARDED_BY(mu_);  // by client
  std::map<std::string, Queue> queues_ ABSL_GUARDED_BY(mu_);  // a signal's queues are neighbours
  size_t places_ ABSL_GUARDED_BY(mu_) = 0;
  // Counts the queues of a key that have clients, and those of consumer groups among them.
  struct KeyUse {
    size_t queues = 0;
    size_t groups = 0;
  };
  std::unordered_map<std::string, KeyUse> key_uses_ ABSL_GUARDED_BY(mu_);        // by signal
  Clock::Duration last_deadline_ ABSL_GUARDED_BY(mu_) = Clock::Duration::max();  // see Drain

  // Names whose registration the uplink has yet to confirm, by the number of its ticket.
  std::unordered_map<uint64_t, pubsub::Changes> registering_ ABSL_GUARDED_BY(mu_);
  uint64_t last_ticket_ ABSL_GUARDED_BY(mu_) = 0;

  std::set<std::pair<Clock::Duration, uint64_t>> deadlines_ ABSL_GUARDED_BY(mu_);  // and clients
  std::deque<std::pair<Clock::Duration, Queue*>> lingering_ ABSL_GUARDED_BY(mu_);  // until then
  // They are ordered by when they stall.
  std::deque<std::pair<Clock::Duration, std::weak_ptr<Try>>> turns_ ABSL_GUARDED_BY(mu_);
  // Holds the try that each stalled group has not answered.
  std::map<uint64_t, std::weak_ptr<Try>> stalled_ ABSL_GUARDED_BY(mu_);
  Clock::Duration armed_ ABSL_GUARDED_BY(mu_) = Clock::Duration::max();
};

}  // namespace kdb::blocking
