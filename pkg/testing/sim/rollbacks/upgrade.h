// Takes a cluster from the previous release to the finalization (../README.md), and checks that no
// feature version rises early.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "pkg/base/random.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/rollbacks/rollout.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe. The three steps are called in their order.
class Upgrade {
 public:
  // The references outlive the object. The loop does not run after its destruction.
  Upgrade(World& world, Cluster& cluster);

  // From now on, servers are upgraded and rolled back.
  void Start();
  // Leaves one obstacle for longer than a finalization takes, and then removes that obstacle. Needs
  // a pause in the faults. False: meta did not finalize.
  bool Finalize();
  // Runs for some seconds, in which one shard group learns of the finalization late.
  void RaiseGroups();

  // How often each case came about.
  const std::map<std::string, uint64_t>& cases() const { return cases_; }

 private:
  using Duration = testing::SimLoop::Duration;
  enum class Obstacle { kOldServer, kServerDown, kOldProxy, kNoCall };

  void Look();
  void CheckVersions();
  void KeepCalling();
  void ReportProxies();
  void CallFinalize();
  // Fails the power in the meta group when its leader sends the raise.
  void AmbushRaise();
  void PowerOffSoon(SimServer& server, uint64_t within_ms);
  ServerGroup& AnyShardGroup();
  bool GroupsDiffer() const;
  bool finalized() const;
  bool Holds(Obstacle obstacle) const { return obstacle_ == obstacle; }

  World& world_;
  Cluster& cluster_;
  Random random_;
  Rollout rollout_;
  std::optional<Obstacle> obstacle_;
  bool rolling_ = true;
  bool failed_ = false;
  std::optional<Duration> allowed_from_;  // the earliest time of a correct finalization
  std::map<std::string, uint64_t> cases_;
};

}  // namespace kdb::sim
