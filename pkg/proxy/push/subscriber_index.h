// Which clients of one I/O thread subscribe to what.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "pkg/base/executor.h"
#include "pkg/obs/metrics.h"
#include "pkg/pubsub/pattern_index.h"
#include "pkg/pubsub/receiver.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/shard/slot_table.h"

namespace kdb::proxy {

class Subscriber;

// Of all I/O threads. Thread-safe.
struct SubscriberMetrics {
  explicit SubscriberMetrics(obs::Registry& registry);

  obs::Gauge& subscriptions;
  obs::Counter& published;
  obs::Counter& delivered;
  obs::Counter& cut_off;
  std::atomic<size_t> bytes = 0;  // what subscriptions take, see pubsub::kMaxSubscriptionBytes
};

// A name with subscribers.
struct Topic {
  pubsubpb::Kind kind;
  std::string name;
  absl::flat_hash_set<Subscriber*> subscribers = {};
};

// Not thread-safe, but for Deliver: on its thread.
class SubscriberIndex final : public pubsub::Receiver {
 public:
  // `number`: the thread's, of its proxy. All references outlive the index.
  SubscriberIndex(size_t number, pubsub::Uplink& uplink, Executor& executor,
                  SubscriberMetrics& metrics);
  ~SubscriberIndex() override;
  SubscriberIndex(const SubscriberIndex&) = delete;
  SubscriberIndex& operator=(const SubscriberIndex&) = delete;

  void SetCatalog(std::shared_ptr<const shard::SlotTable> table) { table_ = std::move(table); }
  SubscriberMetrics& metrics() { return metrics_; }

  // --- For subscribers.

  // They get the outcomes of what they ask for, until they leave.
  void Enter(uint64_t client, Subscriber& subscriber) { clients_[client] = &subscriber; }
  void Leave(uint64_t client) { clients_.erase(client); }

  // nullptr: it has subscribed already.
  const Topic* Add(pubsubpb::Kind kind, std::string_view name, Subscriber& subscriber);
  void Remove(const Topic& topic, Subscriber& subscriber);
  // nullptr: nobody here subscribes to it.
  const Topic* Find(pubsubpb::Kind kind, std::string_view name) const;

  // Tells the cluster. Client 0: nobody waits for it.
  void Announce(uint64_t client, uint64_t number, pubsub::Changes changes);
  // Takes it to shard group `gid`, or to any if that is 0.
  void Ask(uint64_t client, uint64_t number, uint64_t gid, pubsubpb::Request request);
  // Runs `then` once all proxies have what group `gid` has published so far, or that is given up.
  void Fence(uint64_t gid, Task then);
  // The group that owns the channel's slot; 0: not known.
  uint64_t OwnerOf(std::string_view channel) const;

  void Deliver(std::vector<pubsub::Happening> happenings) override;

 private:
  using Topics = absl::flat_hash_map<std::string_view, std::unique_ptr<Topic>>;  // by Topic::name

  void Take(const pubsub::Outcome& outcome);
  void Take(const pubsubpb::Message& message);
  void Take(pubsub::Gap gap);
  // Gives `message` to the subscribers of `topic`; how many these are.
  size_t Hand(const pubsubpb::Message& message, const Topic& topic);

  const size_t number_;
  pubsub::Uplink& uplink_;
  Executor& executor_;
  SubscriberMetrics& metrics_;
  std::shared_ptr<const shard::SlotTable> table_;  // shared by all threads; null: none yet
  std::array<Topics, 3> topics_;                   // by pubsubpb::Kind
  pubsub::PatternIndex patterns_;
  std::unordered_map<uint64_t, Subscriber*> clients_;
  std::unordered_map<uint64_t, Task> fences_;  // by the number in their tickets
  uint64_t last_fence_ = 0;
};

}  // namespace kdb::proxy
