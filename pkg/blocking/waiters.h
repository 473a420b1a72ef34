// The blocked clients of one proxy. Shard groups know nothing of them: they run a blocking command
// once, which is a try, and signal when a key gets elements. README.md has the rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/mutex.h"
#include "pkg/blocking/census.h"
#include "pkg/blocking/put_back_notice.h"
#include "pkg/blocking/put_backs.h"
#include "pkg/blocking/queues.h"
#include "pkg/blocking/request.h"
#include "pkg/blocking/shards.h"
#include "pkg/blocking/tries.h"
#include "pkg/blocking/waiter.h"
#include "pkg/obs/metrics.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::blocking {

// It has the clients, the lock and the timer; key_queue.h decides who tries. It is used on
// `executor`, but any thread may call Follow and Deliver, and read the counts.
class Waiters final : public pubsub::Receiver {
 public:
  // All outlive it. `receiver` is its number at the uplink.
  struct Parts {
    Shards& shards;
    pubsub::Uplink& uplink;
    size_t receiver;
    uint64_t proxy;  // a random number, which tells this proxy from the others
    Executor& executor;
    const Clock& clock;
    obs::Registry& metrics;
    // Without it, put-backs know neither times to live nor flushes, and streams have no probes.
    SubmitTransaction submit_transaction = nullptr;
    obs::Logger logger = obs::NullLogger();
  };
  // Gets one reply. `since` is when the client stopped waiting, for its latency. It must not call
  // the waiters. An empty reply dismisses the client: its connection must close without a reply.
  using Done = decltype(Waiter::done);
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
  // Dismisses the client, unless its try takes an element.
  void Dismiss(uint64_t client);
  // Returns the elements of a reply that nobody will read to their key.
  void PutBack(const RequestRef& request, std::string_view reply) {
    put_backs_.Send(request, reply);
  }
  // Dismisses the clients whose timeout ends after `until`, and later such clients after one try.
  // A client whose try takes an element still gets that element.
  void Drain(Clock::Duration until);
  // While the cluster is demoted, all clients get that error. A client whose try takes an element
  // still gets that element. The groups close once the put-backs have ended.
  void SetDemoted(bool demoted);
  // Drops all clients and put-backs, and uses neither the shards nor the uplink from now on.
  void Stop();

  // XREAD with "$" counts only once its ids are fixed: an entry may be skipped until then.
  size_t blocked() const { return counts().clients.load(); }
  const WaiterCounts& counts() const { return census_.counts(); }
  void Deliver(std::vector<pubsub::Happening> happenings) override;

 private:
  using Ending = Contender::Ending;

  // Returns a task that runs `work` under the lock and settles, unless the waiters have stopped.
  Task Guarded(Task work);
  // Lets the queues decide, and sets the timer. It ends every event on the executor.
  void SettleLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnTimeLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Tries until the notice or the demotion has ended.
  void EndNoticeLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  void EnterLocked(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Lets a client try at its poll interval, for as long as it waits with this request.
  void PlanPollLocked(const Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Removes the waiter. The returned function has not been called.
  Done RemoveLocked(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns whether the client was waiting.
  bool EndLocked(uint64_t client, Ending ending) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void AnswerEmptyLocked(Waiter& waiter) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  routing::ReplyDone ReplyTo(TryRef attempt);
  void OnReply(const TryRef& attempt, routing::Reply reply) ABSL_LOCKS_EXCLUDED(mu_);
  void OnTimeoutLocked(Waiter& waiter, routing::Reply reply) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Executor& executor_;
  const Clock& clock_;
  // Shared with posted tasks, which outlive this object: null once it has stopped.
  const std::shared_ptr<Waiters*> self_;
  Census census_;       // changes only under mu_
  PutBacks put_backs_;  // never used under mu_, because the router would call Follow

  Mutex mu_;
  Queues queues_ ABSL_GUARDED_BY(mu_);
  Tries tries_ ABSL_GUARDED_BY(mu_);
  PutBackNotice notice_ ABSL_GUARDED_BY(mu_);
  std::unordered_map<uint64_t, Waiter> waiters_ ABSL_GUARDED_BY(mu_);  // by client
  size_t places_ ABSL_GUARDED_BY(mu_) = 0;
  std::set<std::pair<Clock::Duration, uint64_t>> deadlines_ ABSL_GUARDED_BY(mu_);  // and clients
  Clock::Duration last_deadline_ ABSL_GUARDED_BY(mu_) = kNever;                    // see Drain
  Clock::Duration armed_ ABSL_GUARDED_BY(mu_) = kNever;
  bool demoted_ ABSL_GUARDED_BY(mu_) = false;
  bool reports_posted_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace kdb::blocking
