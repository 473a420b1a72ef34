// One client's part in pub/sub: what it subscribes to, and its SUBSCRIBE, PUBLISH and PUBSUB
// commands under way.
//
// Order: such a command starts when older commands of its client have their replies, or are of the
// same kind and go the same way. Messages come after the confirmation of a SUBSCRIBE that is due,
// and after the reply of a script or a transaction that may have published them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "pkg/proxy/push/subscriber_index.h"
#include "pkg/redis/command.h"
#include "pkg/resp/reply_writer.h"

namespace kdb::proxy {

// A connection, as its subscriber sees it.
class SubscriberClient {
 public:
  virtual ~SubscriberClient() = default;
  virtual uint64_t id() const = 0;
  virtual resp::Version version() const = 0;
  // Whether its user may use the database, and so get the keyspace notifications.
  virtual bool MayUse(uint8_t database) const = 0;
  // Commands without a reply, or whose reply waits for an older one: how many, and the first.
  virtual size_t pending() const = 0;
  virtual uint64_t first_pending() const = 0;
  virtual void Reply(uint64_t number, std::string reply) = 0;
  // Queues bytes that are no reply, or cuts the client off, later, if it reads too slowly.
  virtual void Push(std::string_view bytes) = 0;
  // Closes the connection, later.
  virtual void CutOff() = 0;
  // Closes it by the rules of a drain, so an open transaction may finish first.
  virtual void EndAfterGap() = 0;
};

// Not thread-safe.
class Subscriber {
 public:
  // `index` outlives it.
  Subscriber(std::unique_ptr<SubscriberClient> client, SubscriberIndex& index);
  Subscriber(const Subscriber&) = delete;
  Subscriber& operator=(const Subscriber&) = delete;

  // Runs a command with the flag kPubSub, for which a reply is open: now, or once it may start.
  // Until then nothing else of the client may be read (waits()).
  void Run(const redis::Command& command, std::span<const std::string_view> args, uint64_t number);
  bool waits() const { return deferred_.has_value(); }
  // A PUBLISH has no reply yet.
  bool publishing() const;
  // Messages that come from now on follow this reply.
  void HoldBehind(uint64_t number) { hold_until_ = number + 1; }
  // A reply has gone to the client. Sends the messages that waited for it.
  void OnSent();
  // A reply was completed.
  void OnReply();

  // Ends all subscriptions, without a word.
  void Clear();
  // The connection is closed.
  void Close();

  resp::Version version() const { return client_->version(); }
  bool MayUse(uint8_t database) const { return client_->MayUse(database); }
  bool subscribed() const { return Count(pubsubpb::CHANNEL) + shard_channels() > 0; }
  // Channels and patterns, or shard channels: as the replies count them.
  size_t Count(pubsubpb::Kind kind) const;
  size_t names(pubsubpb::Kind kind) const { return topics_[kind].size(); }

  // Whether `allowed` holds for each of its subscriptions, and for the one that waits to start. It
  // gets the arguments of a command that makes the subscription.
  bool HasOnly(absl::FunctionRef<bool(std::span<const std::string_view> args)> allowed) const;

  // --- For the index.

  void Push(std::string_view message);
  void OnGap() {
    if (!subscribed()) return;
    missed_ = true;
    client_->EndAfterGap();
  }
  void OnOutcome(const pubsub::Outcome& outcome);

 private:
  using Args = std::span<const std::string_view>;
  struct Row;
  struct Deferred {
    const Row* row;
    std::vector<std::string> args;
    uint64_t number;
  };
  // A reply that waits until the cluster knows.
  struct Confirmation {
    uint64_t number;
    std::string reply;
  };
  struct HeldMessages {
    uint64_t until;  // they go out when first_pending() has reached this
    std::string bytes = {};
  };

  static const Row& RowOf(const redis::Command& command);
  size_t shard_channels() const { return topics_[pubsubpb::SHARD_CHANNEL].size(); }
  // Where a command goes: only those that go the same way may be under way together.
  uint64_t WayOf(const Row& row, Args args) const;
  bool MayStart(uint64_t way) const;
  void Start(const Row& row, Args args, uint64_t number, uint64_t way);

  void Subscribe(const Row& row, Args args, uint64_t number);
  void Unsubscribe(const Row& row, Args args, uint64_t number);
  void Publish(const Row& row, Args args, uint64_t number);
  void Query(const Row& row, Args args, uint64_t number);
  // The error's text, or empty.
  std::string CheckNames(const Row& row, Args names) const;
  void Confirm(uint64_t number, std::string reply, std::vector<pubsub::Change> changes);
  // False: it was not there.
  bool Remove(pubsubpb::Kind kind, std::string_view name);
  void Reply(uint64_t number, std::string reply);
  void ReplyError(uint64_t number, std::string_view text);
  std::string QueryReply(const pubsubpb::Answer& answer) const;

  const std::unique_ptr<SubscriberClient> client_;
  SubscriberIndex& index_;
  std::array<absl::flat_hash_set<const Topic*>, 3> topics_;  // by pubsubpb::Kind

  std::optional<Deferred> deferred_;
  size_t under_way_ = 0;         // commands that started and have no reply yet
  uint64_t way_ = 0;             // theirs
  const Row* newest_ = nullptr;  // of them
  // All of its messages go this way, so that a slot's move does not reorder them.
  std::optional<uint64_t> broker_;
  std::deque<Confirmation> confirmations_;
  uint64_t hold_until_ = 0;  // for the next message
  std::list<HeldMessages> held_;
  size_t held_bytes_ = 0;
  bool missed_ = false;  // it gets no message from after a gap, which would hide that gap
};

}  // namespace kdb::proxy
