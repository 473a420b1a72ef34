// The queues of one proxy by name. It registers their keys for signals, exchanges their reports
// with other proxies, and knows which of them have to decide.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/blocking/key_queue.h"
#include "pkg/blocking/reports.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::blocking {

// Over all clients of a proxy, each counting its own keys. A key takes some 500 bytes.
inline constexpr size_t kMaxAwaitedKeys = 200'000;
// Leaders keep signalling a key this long after its last client left: workers come back at once.
// A registration that holds up an op ends as soon as no client of the key is blocked.
inline constexpr std::chrono::seconds kLinger{5};

struct Queue {
  const std::string name;  // as in Request::QueueId
  KeyQueue state;
  bool registered = false;    // the uplink knows of it
  bool holds_ops = false;     // a leader has refused an op because it is registered
  bool touched = false;       // it has to decide
  Clock::Duration left_at{};  // when a client last left
  Clock::Duration decide_at = kNever;
};

// A client's seat in the queue of one of its keys.
struct Place {
  Queue* queue = nullptr;
  KeyQueue::Seat seat;
  size_t key = 0;  // its number in the request

  KeyQueue& state() const { return queue->state; }
};

// Not thread-safe. Only Settle removes queues.
class Queues {
 public:
  // As for Reports.
  Queues(pubsub::Uplink& uplink, size_t receiver, uint64_t proxy)
      : uplink_(uplink), receiver_(receiver), reports_(uplink, receiver, proxy) {}

  // Whether Take needs it. Thread-safe.
  static bool Concerns(const pubsub::Happening& happening);

  Queue& Open(const std::string& name, bool wakes_all);
  Queue* Find(const std::string& name);
  void ForEachOf(const std::string& signal, absl::FunctionRef<void(Queue&)> visit);
  Claim NewClaim(Clock::Duration now) { return reports_.NewClaim(now); }
  // Asks the leaders for the signals of these queues.
  void Register(std::span<const Place> places);
  void Take(const pubsub::Happening& happening, Clock::Duration now);

  // The queue has had an event, so it has to decide.
  void Touch(Queue& queue);
  bool has_touched() const { return !touched_.empty(); }
  // Calls `decide` for each queue that is touched or due, also if `decide` touches it. `decide`
  // returns when the queue is due again.
  void Settle(Clock::Duration now, absl::FunctionRef<Clock::Duration(Queue&)> decide);
  Clock::Duration next_due() const { return due_.empty() ? kNever : due_.begin()->first; }

  // The queue's clients have changed, which other proxies may need to know. Settle implies it.
  void NoteChange(const Queue& queue);
  bool has_changes() const { return !changed_.empty(); }
  void SendReports(Clock::Duration now);

 private:
  void TakeReport(const std::string& name, const Reporter& from, Report report,
                  Clock::Duration now);
  void Schedule(Queue& queue, Clock::Duration at);

  pubsub::Uplink& uplink_;
  const size_t receiver_;
  Reports reports_;
  std::map<std::string, Queue> queues_;  // a signal's queues are neighbours
  std::deque<Queue*> touched_;
  std::set<std::pair<Clock::Duration, std::string>> due_;  // decide_at and name
  std::set<std::string> changed_;
  // Names whose registration the uplink has yet to confirm, by the number of its ticket.
  std::unordered_map<uint64_t, pubsub::Changes> registering_;
  uint64_t last_ticket_ = 0;
};

}  // namespace kdb::blocking
