// rpc::Gossip of one process, over the simulated network.
#pragma once

#include <memory>
#include <string>

#include "pkg/rpc/gossip.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// It starts at once. Not thread-safe.
class SimGossip final : private rpc::GossipCalls {
 public:
  // `world` outlives it.
  SimGossip(World& world, testing::EndpointId endpoint, rpc::GossipHost host, obs::Logger logger);
  ~SimGossip() override;

 private:
  void Ask(const std::string& address, const gossippb::View& own, Done done) override;
  void Tell(const std::string& address, const gossippb::View& own) override;

  World& world_;
  const testing::EndpointId endpoint_;
  const testing::FakeClock clock_;
  // Calls under way have weak pointers to it.
  const std::shared_ptr<testing::SimExecutor> executor_;
  rpc::Gossip gossip_;
};

}  // namespace kdb::sim
