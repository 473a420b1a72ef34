// One proxy of the simulation: a router over simulated streams, its rounds and its blocked clients.
#pragma once

#include <memory>
#include <string>

#include "pkg/obs/metrics.h"
#include "pkg/rounds/coordinator.h"
#include "pkg/routing/router.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim/catalog_follower.h"
#include "pkg/testing/sim/excuses/link_watch.h"
#include "pkg/testing/sim/proxy_waiters.h"
#include "pkg/testing/sim/returns/sim_gossip.h"
#include "pkg/testing/sim/stream_links.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe; Start and Kill are not called from its own tasks.
class SimProxy final {
 public:
  // `world` outlives it.
  SimProxy(World& world, int number);
  ~SimProxy();

  // It knows no catalog until a server gives it one.
  void Start();
  // The process dies with all that its clients have under way.
  void Kill();
  void BreakLinks(const std::string& why) { links_.Break(why); }
  void SetDrift(double ppm);

  bool running() const { return router_ != nullptr; }
  const std::string& name() const { return name_; }
  testing::EndpointId endpoint() const { return endpoint_; }
  testing::SimExecutor& executor() { return *executor_; }
  routing::Router& router() { return *router_; }
  // They count over all lives.
  routing::RouterMetrics router_metrics() { return routing::RouterMetrics(metrics_); }
  // Only in scenarios with queues.
  ProxyWaiters& blocked() { return *blocked_; }
  // Counts the starts: connections of an earlier life are gone.
  uint64_t life() const { return life_; }
  // The version that its router has; 0: none yet.
  uint64_t catalog_version() const { return catalog_version_; }

 private:
  void StartGossip();
  void OnCatalog(const catalog::Catalog& catalog);

  World& world_;
  const std::string name_;
  const testing::EndpointId endpoint_;
  testing::FakeClock clock_;
  obs::Registry metrics_;
  std::unique_ptr<testing::SimExecutor> executor_;
  LinkWatch link_watch_{world_};
  StreamLinks links_;
  std::unique_ptr<routing::Router> router_;
  std::unique_ptr<rounds::Coordinator> coordinator_;
  std::unique_ptr<ProxyWaiters> blocked_;
  std::unique_ptr<CatalogFollower> follower_;
  std::shared_ptr<const catalog::Catalog> known_;  // shared with the gossip
  std::unique_ptr<SimGossip> gossip_;
  uint64_t life_ = 0;
  uint64_t catalog_version_ = 0;
};

}  // namespace kdb::sim
