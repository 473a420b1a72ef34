// What the threads of a proxy and its feed tell each other.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "proto/pubsub.pb.h"

namespace kdb::pubsub {

// Who asked for something: a command of a client, whose thread is a receiver. Client 0: nobody
// waits for the outcome.
struct Ticket {
  size_t receiver = 0;
  uint64_t client = 0;
  uint64_t number = 0;
};

// What became of it.
struct Outcome {
  Ticket ticket;
  std::string error = {};  // RESP's, without the '-'; empty: it was done
  uint64_t receivers = 0;  // of a message that was published
  std::shared_ptr<const pubsubpb::Answer> answer = nullptr;  // to a query; shared with its frame
};

// Shared with the frame that brought it, and with other threads.
using MessageRef = std::shared_ptr<const pubsubpb::Message>;
// Subscribers may have missed messages.
struct Gap {};
// Signals may have been lost: a leader has only now learned of this proxy's interests, or still
// cannot be reached. Receivers get this only while some of them waits for signals.
struct Listening {};

using Happening = std::variant<MessageRef, Outcome, Gap, Listening>;

// One more, or one less, client of a receiver subscribes to a name.
struct Change {
  pubsubpb::Kind kind;
  std::string name;
  bool more = true;
};
// They pass from the client's thread to the feed without a copy.
using Changes = std::shared_ptr<const std::vector<Change>>;
inline Changes Share(std::vector<Change> changes) {
  return std::make_shared<const std::vector<Change>>(std::move(changes));
}

inline pubsubpb::Request SignalRequest(std::string name, std::string payload) {
  pubsubpb::Request request;
  pubsubpb::Message& signal = *request.mutable_publish();
  signal.set_kind(pubsubpb::SIGNAL);
  signal.set_channel(std::move(name));
  signal.set_payload(std::move(payload));
  return request;
}

// A request that asks nothing. It is answered when all proxies have what its group has published.
inline pubsubpb::Request BareFence() {
  pubsubpb::Request request;
  request.mutable_query()->set_about(pubsubpb::Query::COUNT);
  request.set_fence(true);
  return request;
}
inline bool IsBareFence(const pubsubpb::Request& request) {
  return request.fence() && request.has_query();
}

// Where receivers take what they want of the cluster. Thread-safe.
class Uplink {
 public:
  virtual ~Uplink() = default;
  // As Feed's.
  virtual void Subscribe(const Ticket& ticket, Changes changes) = 0;
  virtual void Submit(const Ticket& ticket, uint64_t gid, pubsubpb::Request request) = 0;
};

// A thread that serves clients.
class Receiver {
 public:
  virtual ~Receiver() = default;
  // In the order in which it happened. Called on the feed's executor; must not block.
  virtual void Deliver(std::vector<Happening> happenings) = 0;
};

}  // namespace kdb::pubsub
