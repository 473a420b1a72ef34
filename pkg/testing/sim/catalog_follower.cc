#include "pkg/testing/sim/catalog_follower.h"

#include <utility>

#include "pkg/rpc/meta_client.h"
#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {

struct CatalogFollower::State {
  World& world;
  const testing::EndpointId endpoint;
  const OnCatalog on_catalog;
  std::vector<std::string> servers;
  size_t next = 0;
  size_t failures = 0;
  bool answered = true;  // by the one that was asked last
  uint64_t version = 0;
  bool gone = false;
};

CatalogFollower::CatalogFollower(World& world, testing::EndpointId endpoint, OnCatalog on_catalog)
    : state_(new State{.world = world,
                       .endpoint = endpoint,
                       .on_catalog = std::move(on_catalog),
                       .servers = world.meta_seeds,
                       .next = world.loop.random().Uniform(world.meta_seeds.size())}) {
  Poll(state_);
}

CatalogFollower::~CatalogFollower() { state_->gone = true; }

std::vector<std::string> CatalogFollower::meta_servers() const { return state_->servers; }

void CatalogFollower::Refresh() {
  Ask(state_, state_->servers[++state_->next % state_->servers.size()]);
}

void CatalogFollower::Offer(const catalog::Catalog& catalog) {
  if (state_->world.uninformed.contains(state_->endpoint)) return;
  Take(*state_, catalog);
  Refresh();
}

void CatalogFollower::Take(State& state, const catalog::Catalog& catalog) {
  if (catalog.version() <= state.version) return;
  state.version = catalog.version();
  state.servers = rpc::WithLearned(state.world.meta_seeds, rpc::MetaServersOf(catalog));
  state.world.SeenCatalog(catalog);
  state.on_catalog(catalog);
}

void CatalogFollower::Poll(const std::shared_ptr<State>& state) {
  if (state->gone) return;
  // A watch brings news at once; here they wait for the next question.
  const auto every = static_cast<uint64_t>(state->world.scenario.catalog_every.count());
  const std::chrono::milliseconds pause(every / 2 + state->world.loop.random().Uniform(every));
  state->world.loop.After(pause, [state] { Poll(state); });
  if (std::exchange(state->answered, false)) {
    state->failures = 0;
  } else {
    ++state->next;
    // A round without an answer: meta is down, or not reachable from here.
    if (++state->failures % state->servers.size() == 0) {
      for (const std::string& address : state->world.kv_seeds) Ask(state, address);
    }
  }
  Ask(state, state->servers[state->next % state->servers.size()]);
}

void CatalogFollower::Ask(const std::shared_ptr<State>& state, const std::string& address) {
  SimServer* server = state->world.HostAt(address);
  if (server == nullptr) return;
  auto answer = [state, server] {
    if (server->member() == nullptr) return;
    auto newer = server->member()->NewerCatalog(state->version);
    if (!newer.ok()) return;
    const bool meta = server->meta() != nullptr;
    auto take = [state, newer = *std::move(newer), meta] {
      if (state->gone || state->world.uninformed.contains(state->endpoint)) return;
      state->answered |= meta;
      if (newer.has_value()) Take(*state, *newer);
    };
    state->world.network.Send(server->endpoint(), state->endpoint, std::move(take));
  };
  state->world.network.Send(state->endpoint, server->endpoint(), std::move(answer));
}

}  // namespace kdb::sim
