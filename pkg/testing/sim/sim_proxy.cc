#include "pkg/testing/sim/sim_proxy.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/check.h"
#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {

SimProxy::SimProxy(World& world, int number)
    : world_(world),
      name_(fmt::format("p{}", number)),
      endpoint_(kFirstProxy + static_cast<testing::EndpointId>(number)),
      clock_(world.loop, kEpochMs),
      executor_(world.loop.NewExecutor(name_)),
      links_(world, endpoint_, *executor_, StreamLinks::User::kProxy, &link_watch_) {
  executor_->SetLatency(std::chrono::microseconds(0), std::chrono::microseconds(20));
}

SimProxy::~SimProxy() { Kill(); }

void SimProxy::Start() {
  ++life_;
  catalog_version_ = 0;
  routing::RouterOptions options = world_.scenario.router;
  options.try_pauses = {.first = 1, .longest = 2};  // a run has few calls of a script
  options.on_push = [this](const routing::ShardOp& op) {
    if (blocked_ != nullptr) blocked_->Follow(op);
  };
  router_ = std::make_unique<routing::Router>(options, links_, *executor_, clock_,
                                              Random(world_.loop.random().Next()), metrics_);
  if (world_.scenario.rounds) {
    coordinator_ = std::make_unique<rounds::Coordinator>(
        *router_, *executor_, clock_, Random(world_.loop.random().Next()), metrics_);
  }
  if (world_.scenario.queues) {
    blocked_ = std::make_unique<ProxyWaiters>(
        ProxyWaiters::Parts{world_, endpoint_, *router_, *executor_, clock_, metrics_});
  }
  follower_ = std::make_unique<CatalogFollower>(
      world_, endpoint_, [this](const catalog::Catalog& catalog) { OnCatalog(catalog); });
  router_->SetCatalogWanted([this] { follower_->Refresh(); });
  if (world_.scenario.returns) StartGossip();
  world_.trace.Note(name_, "started");
}

void SimProxy::StartGossip() {
  known_ = nullptr;
  const auto knowledge = [this] {
    return rpc::Knowledge{.catalog = known_, .meta_seeds = world_.meta_seeds};
  };
  gossip_ = std::make_unique<SimGossip>(
      world_, endpoint_,
      rpc::GossipHost{.knowledge = knowledge,
                      .on_catalog = [this](const auto& news) { follower_->Offer(news); }},
      world_.trace.LoggerOf(name_));
}

void SimProxy::OnCatalog(const catalog::Catalog& catalog) {
  if (gossip_ != nullptr) known_ = std::make_shared<const catalog::Catalog>(catalog);
  auto table = shard::SlotTable::Build(catalog);
  KDB_CHECK(table.ok(), "{}", table.status().ToString());
  // A command for all groups skips slots without an owner, which the checks of moves would blame.
  uint32_t owned = 0;
  for (const catalog::SlotRange& range : catalog.slots()) owned += range.last() - range.first() + 1;
  if (world_.scenario.moves && owned < shard::kSlots) return;
  executor_->Post([this, table = *std::move(table)] {
    router_->SetCatalog(table);
    catalog_version_ = table->catalog().version();
    if (blocked_ != nullptr) blocked_->SetCatalog(*table);
  });
}

void SimProxy::Kill() {
  if (!running()) return;
  world_.trace.Note(name_, "killed");
  world_.troubles.proxy_died_at = world_.loop.Now();
  gossip_.reset();
  follower_.reset();
  blocked_.reset();
  coordinator_.reset();
  router_.reset();
  executor_->Drop();
  link_watch_.Forget();
}

void SimProxy::SetDrift(double ppm) {
  clock_.SetDrift(ppm);
  executor_->SetTimerRate(clock_.timer_rate());
}

}  // namespace kdb::sim
