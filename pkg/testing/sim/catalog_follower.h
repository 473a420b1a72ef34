// Keeps a process's copy of the catalog new, as rpc::CatalogWatcher does in servers: from one meta
// server as long as it answers, then from the next; while none does, from the kv servers' copies.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class CatalogFollower {
 public:
  using OnCatalog = std::function<void(const catalog::Catalog&)>;

  // For the process at `endpoint`: `on_catalog` is called with ever newer versions.
  CatalogFollower(World& world, testing::EndpointId endpoint, OnCatalog on_catalog);
  ~CatalogFollower();
  CatalogFollower(const CatalogFollower&) = delete;
  CatalogFollower& operator=(const CatalogFollower&) = delete;

  // Somebody has seen a newer one.
  void Refresh();
  // As rpc::CatalogWatcher::Offer.
  void Offer(const catalog::Catalog& catalog);
  // The seeds, and those that the catalog names.
  std::vector<std::string> meta_servers() const;

 private:
  struct State;
  static void Poll(const std::shared_ptr<State>& state);
  static void Take(State& state, const catalog::Catalog& catalog);
  static void Ask(const std::shared_ptr<State>& state, const std::string& address);

  // Shared with questions and answers under way.
  const std::shared_ptr<State> state_;
};

}  // namespace kdb::sim
