#include "pkg/testing/sim/returns/sim_gossip.h"

#include <functional>
#include <utility>

#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::seconds kGossipCallLimit{3};
constexpr uint64_t kGossipMessagesPerLoss = 10;

// Carries a request or its answer, of a call from `call.first` to `call.second`.
void CarryGossip(World& world, testing::SimNetwork::Link call, std::function<void()> arrival) {
  if (world.gossip.muted || world.loop.random().OneIn(kGossipMessagesPerLoss)) return;
  if (world.gossip.tunnels.contains(call)) {
    return world.loop.After(std::chrono::milliseconds(1), std::move(arrival));
  }
  world.network.SendReliably(call.first, call.second, std::move(arrival));
}

void ServeGossip(World& world, testing::EndpointId caller, const std::string& address,
                 const std::function<void(rpc::Gossip&, testing::SimNetwork::Link)>& serve) {
  const SimServer* server = world.HostAt(address);
  if (server == nullptr) return;
  const testing::SimNetwork::Link call{caller, server->endpoint()};
  CarryGossip(world, call, [&world, call, serve] {
    const auto running = world.gossip.running.find(call.second);
    if (running != world.gossip.running.end()) serve(*running->second, call);
  });
}

}  // namespace

SimGossip::SimGossip(World& world, testing::EndpointId endpoint, rpc::GossipHost host,
                     obs::Logger logger)
    : world_(world),
      endpoint_(endpoint),
      clock_(world.loop, kEpochMs),
      executor_(world.loop.NewExecutor("gossip")),
      gossip_(std::move(host), *this, *executor_, clock_, Random(world.loop.random().Next()),
              std::move(logger)) {
  world_.gossip.running[endpoint_] = &gossip_;
  gossip_.Start();
}

SimGossip::~SimGossip() {
  world_.gossip.running.erase(endpoint_);
  executor_->Drop();
}

void SimGossip::Ask(const std::string& address, const gossippb::View& own, Done done) {
  // The answer and the timeout share it, and the first one takes it.
  const auto waiting = std::make_shared<Done>(std::move(done));
  const auto end =
      [waiting, executor = std::weak_ptr(executor_)](const absl::StatusOr<gossippb::View>& answer) {
        const auto alive = executor.lock();
        if (alive == nullptr || *waiting == nullptr) return;
        alive->Post([first = std::exchange(*waiting, nullptr), answer] { first(answer); });
      };
  world_.loop.After(kGossipCallLimit, [end] { end(absl::DeadlineExceededError("no answer")); });
  ServeGossip(world_, endpoint_, address,
              [&world = world_, own, end](rpc::Gossip& server, testing::SimNetwork::Link call) {
                CarryGossip(world, call, [end, answer = server.Answer(own)] { end(answer); });
              });
}

void SimGossip::Tell(const std::string& address, const gossippb::View& own) {
  ServeGossip(world_, endpoint_, address,
              [own](rpc::Gossip& server, testing::SimNetwork::Link) { server.Hear(own); });
}

}  // namespace kdb::sim
