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

// A simulated member has two brokers, so that each workload can run without the other.
enum class BrokerKind {
  kMessages,  // messages.h
  kSignals,   // signal_broker.h
};

// One broker of a kv member. Not thread-safe.
class SimBroker {
 public:
  // `executor` outlives it.
  explicit SimBroker(Executor& executor);

  using Send = std::function<void(const pubsubpb::BrokerFrame&)>;
  // The feed is closed soon after its connection has ended. `term` is 0 if the broker follows none.
  pubsub::Broker::Feed* Open(std::shared_ptr<Connection> connection, uint64_t term,
                             const Send& send);
  pubsub::Broker& broker() { return broker_; }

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
  SimBrokerLinks(World& world, testing::EndpointId endpoint, Executor& executor, BrokerKind kind)
      : world_(world), endpoint_(endpoint), executor_(executor), kind_(kind) {}

  std::unique_ptr<pubsub::BrokerLink> Connect(uint64_t gid, const std::string& address,
                                              pubsub::BrokerLinkHandler& handler) override;

 private:
  World& world_;
  const testing::EndpointId endpoint_;
  Executor& executor_;
  const BrokerKind kind_;
};

}  // namespace kdb::sim
