// Upgrades servers from the previous release, and rolls them back, at random. A rollback must not
// race with a finalization, so one member of the catalog stays old until Complete: the holdout.
#pragma once

#include <cstdint>

#include "pkg/base/random.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class Rollout {
 public:
  // The references outlive the object.
  Rollout(World& world, Cluster& cluster, Random random)
      : world_(world), cluster_(cluster), random_(random) {}

  // Replaces a holdout that has left the catalog. Completes the rollout if no member is old.
  void UpdateHoldout();
  // Upgrades or rolls back one server, unless the rollout is complete.
  void Step();
  void UpgradeAllButHoldout();
  // Keeps the holdout down until Complete.
  void StopHoldout();
  void Complete();

  bool complete() const { return complete_; }
  uint64_t rollbacks() const { return rollbacks_; }  // of members that started on their data

 private:
  bool IsInCatalog(const SimServer& server) const;

  World& world_;
  Cluster& cluster_;
  Random random_;
  SimServer* holdout_ = nullptr;
  SimServer* stopped_ = nullptr;
  bool complete_ = false;
  uint64_t rollbacks_ = 0;
};

}  // namespace kdb::sim
