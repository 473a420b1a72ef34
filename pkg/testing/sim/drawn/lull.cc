#include "pkg/testing/sim/drawn/lull.h"

#include <vector>

namespace kdb::sim {
namespace {

constexpr int kLullTurns = 5;
constexpr std::chrono::milliseconds kLullTurn{700};

// Returns null if none runs. It spares leaders, because only they log expiry steps.
SimServer* AnyFollower(World& world, Cluster& cluster) {
  std::vector<SimServer*> followers;
  for (SimServer* server : cluster.servers()) {
    if (server->kv() != nullptr && !server->leads()) followers.push_back(server);
  }
  return followers.empty() ? nullptr : followers[world.loop.random().Uniform(followers.size())];
}

}  // namespace

void RunLull(World& world, Cluster& cluster, TableClients& clients) {
  world.trace.Note("lull", "begins");
  clients.WriteExpiring(kLullTurns * kLullTurn);
  for (int turn = 0; turn < kLullTurns; ++turn) {
    SimServer* server = AnyFollower(world, cluster);
    const bool lags = server != nullptr && world.loop.random().OneIn(2);
    if (lags) {
      world.trace.Note("lull", "{} lags", server->name());
      server->machine().Starve(SimMachine::kApply);
    } else if (server != nullptr) {
      server->Stop(End::kStop);
      server->Start();
    }
    world.loop.RunFor(kLullTurn);
    if (lags) server->machine().thread(SimMachine::kApply).Resume();
  }
  world.trace.Note("lull", "ends");
}

}  // namespace kdb::sim
