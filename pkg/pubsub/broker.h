// Knows which proxy takes which messages. It is the shard group leader's part of pub/sub.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "pkg/pubsub/awaited_names.h"
#include "pkg/pubsub/pattern_index.h"
#include "pkg/pubsub/subscriber_table.h"
#include "proto/pubsub.pb.h"

namespace kdb::pubsub {

// By pubsubpb::Kind.
inline constexpr size_t kKinds = 4;

// Not thread-safe, but for subscribers() and wants_changed_keys().
class Broker {
 public:
  // Must not call the broker.
  using Send = absl::AnyInvocable<void(const pubsubpb::BrokerFrame& frame)>;
  // A proxy process: one taker of messages, however many of its clients subscribe.
  class Feed;

  Broker();
  ~Broker();
  Broker(const Broker&) = delete;
  Broker& operator=(const Broker&) = delete;

  // The member leads from now on. The broker keeps its first messages for feeds that resume.
  // `is_first`: the group has had no leader before, so no feed has subscribers to bring along.
  void StartTerm(bool is_first = false);
  // The member leads no more. Requests are left for the next leader, whose entries may have
  // published earlier messages of the same clients.
  void StopRequests() { takes_requests_ = false; }
  // Sends `last` to every feed, and ignores these feeds from then on.
  void EndTerm(pubsubpb::BrokerFrame last);
  // Call it every kReassureEvery.
  void Tick();

  // Valid until Close.
  Feed* Open(Send send);
  void Close(Feed* feed);
  void Handle(Feed& feed, const pubsubpb::FeedFrame& frame);
  // Messages whose receivers nobody asks for.
  void Publish(const std::vector<pubsubpb::Message>& messages);
  // Tells every feed that messages were lost.
  void NoteGap();

  const SubscriberTable& subscribers() const { return subscribers_; }
  // Some feed takes redis::kChangedKeysSignal. It is true before that feed gets its confirmation.
  bool wants_changed_keys() const { return wants_changed_keys_.load(); }
  uint64_t published() const { return published_; }
  // Thread-safe. It has a signal's name before the feed gets its confirmation.
  AwaitedNames& awaited() { return awaited_; }

 private:
  struct Taker {
    Feed* feed;
    uint32_t subscribers;
  };
  using Takers = absl::InlinedVector<Taker, 1>;
  using Topics = absl::flat_hash_map<std::string, Takers>;

  void SetInterest(Feed& feed, const pubsubpb::Interest& interest);
  void DropInterests(const Feed& feed);
  void CountSubscribers(size_t kind, const std::string& name, const Takers& takers);
  void NoteSettled() { subscribers_.SetSettled(knows_feeds_ && !AwaitsFeeds()); }
  void NoteTracking();
  template <typename Visit>
  void ForEachTopic(const pubsubpb::Message& message, Visit visit) const;
  void Keep(const pubsubpb::Message& message);
  void Replay(Feed& feed);
  // The number of clients that subscribe to it.
  uint64_t Deliver(const pubsubpb::Message& message);
  void Hand(const pubsubpb::Message& message, Feed& feed);
  // Whether feeds of the last leader are still on their way. Requests wait for them: they would get
  // a message after the publisher's next one from another group, and not be counted.
  bool AwaitsFeeds() const;
  void HandleWaiting();
  using Requests = google::protobuf::RepeatedPtrField<pubsubpb::Request>;
  void HandleRequests(Feed& feed, const Requests& requests);
  void HandleRequest(Feed& feed, const pubsubpb::Request& request);
  // Asks all feeds but `asker` to confirm the messages that they were given.
  void AskToConfirm(const Feed& asker);
  // Sends the answers whose rounds are below `open_round`.
  void ReleaseAnswers(uint64_t open_round);
  // The lowest round that a feed has yet to confirm.
  uint64_t OpenRound() const;
  pubsubpb::Answer Answer(const pubsubpb::Query& query) const;
  void FindMatching(const pubsubpb::Query& query, pubsubpb::Answer* answer) const;
  // Of `bytes`, in what the feed is sent next.
  pubsubpb::Event& AddEvent(Feed& feed, size_t bytes);
  void Flush();

  std::array<Topics, kKinds> topics_;
  std::vector<std::unique_ptr<Feed>> feeds_;
  std::vector<Feed*> waiting_;  // may have something to be sent
  uint64_t published_ = 0;
  uint64_t delivered_ = 0;  // counts signals, too
  bool takes_requests_ = true;
  PatternIndex patterns_;
  AwaitedNames awaited_;
  uint64_t round_ = 0;  // of confirmations

  // All messages of this term; none once there are too many, or it is too late for feeds to resume.
  std::optional<std::vector<pubsubpb::Message>> backlog_;
  size_t backlog_bytes_ = 0;
  int backlog_ticks_ = 0;
  uint32_t feeds_handed_over_ = 0;
  uint32_t feeds_resumed_ = 0;
  bool knows_feeds_ = false;  // it has heard how many feeds the last leader has handed over

  std::atomic<bool> wants_changed_keys_ = false;
  SubscriberTable subscribers_;
};

}  // namespace kdb::pubsub
