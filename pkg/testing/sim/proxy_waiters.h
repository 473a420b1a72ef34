// The blocked clients of one life of a proxy: blocking::Waiters between its router and a feed, as
// proxy::IoThread has them. It watches their commands, and tells the ledger which losses the design
// allows.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "pkg/blocking/waiters.h"
#include "pkg/pubsub/feed.h"
#include "pkg/testing/sim/broker_stream.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class ProxyWaiters final : private blocking::Shards, private pubsub::Uplink {
 public:
  // All outlive it.
  struct Parts {
    World& world;
    testing::EndpointId endpoint;
    routing::Router& router;
    Executor& executor;
    const Clock& clock;
    obs::Registry& metrics;
  };

  explicit ProxyWaiters(const Parts& parts);
  // The proxy is killed. Its router must go next, before any task runs.
  ~ProxyWaiters() override;

  void SetCatalog(const shard::SlotTable& table) { feed_.SetCatalog(table); }
  blocking::Waiters& waiters() { return waiters_; }
  void Follow(const routing::ShardOp& op) { waiters_.Follow(op, {*this}); }
  // A popped element has reached its client.
  void Deliver(const std::string& element);
  // Whether some popped element is neither delivered nor put back yet.
  bool holds_elements() const { return !held_.empty(); }

 private:
  void Submit(const redis::Command& command, const std::vector<std::string_view>& args,
              routing::ClientMode mode, routing::ClientHandle& client,
              routing::ReplyDone done) override;
  uint64_t OwnerOf(shard::Slot slot) const override { return parts_.router.OwnerOf(slot); }
  routing::ReplyDone WatchPop(Pool pool, routing::ReplyDone done);
  routing::ReplyDone WatchPutBack(std::string element, routing::ReplyDone done);
  void Release(const std::string& element);

  void Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) override;
  void Submit(const pubsub::Ticket& ticket, uint64_t gid, pubsubpb::Request request) override;

  const Parts parts_;
  std::vector<std::weak_ptr<const Pool>> pops_;  // each expires when it is answered or withdrawn
  std::multiset<std::string> held_;              // popped, but neither delivered nor put back
  SimBrokerLinks links_;
  blocking::Waiters waiters_;
  pubsub::Feed feed_;
};

}  // namespace kdb::sim
