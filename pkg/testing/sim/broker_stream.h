// Pub/sub streams from a proxy's feed to a group's broker over the simulated network: what
// frame_broker_link and broker_server do in servers.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "pkg/base/periodic.h"
#include "pkg/pubsub/broker.h"
#include "pkg/pubsub/broker_link.h"
#include "pkg/testing/sim/connection.h"

namespace kdb::sim {

// The broker of one kv member. Not thread-safe.
class SimBroker {
 public:
  // `executor` outlives it.
  explicit SimBroker(Executor& executor);

  using Send = std::function<void(const pubsubpb::BrokerFrame&)>;
  // The feed is closed soon after its connection has ended.
  pubsub::Broker::Feed* Open(std::shared_ptr<Connection> connection, const Send& send);
  void Handle(pubsub::Broker::Feed* feed, const pubsubpb::FeedFrame& frame) {
    broker_.Handle(*feed, frame);
  }

 private:
  struct OpenFeed {
    std::shared_ptr<Connection> connection;
    pubsub::Broker::Feed* feed;
    Send send;
  };

  void Tick();

  pubsub::Broker broker_;
  std::vector<OpenFeed> feeds_;
  Periodic tick_;
};

// Not thread-safe.
class SimBrokerLinks final : public pubsub::BrokerLinks {
 public:
  // `world` and `executor`, on which handlers are called, outlive it.
  SimBrokerLinks(World& world, testing::EndpointId endpoint, Executor& executor)
      : world_(world), endpoint_(endpoint), executor_(executor) {}

  std::unique_ptr<pubsub::BrokerLink> Connect(uint64_t gid, const std::string& address,
                                              pubsub::BrokerLinkHandler& handler) override;

 private:
  World& world_;
  const testing::EndpointId endpoint_;
  Executor& executor_;
};

}  // namespace kdb::sim
