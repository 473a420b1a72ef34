// Checks that overload ends with its cause, and delays only the users of the overloaded group.
#pragma once

#include <deque>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/gray/crowd.h"
#include "pkg/testing/sim/gray/pipeliner.h"

namespace kdb::sim {

// Not thread-safe.
class Overloads {
 public:
  // Both outlive this object, and the loop does not run after its end.
  Overloads(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

  // Takes a healthy cluster through the scenario's course, and heals the cluster. No other clients
  // may be running. Violations become problems of the world.
  void Run();

 private:
  void StallOnce();
  void Flood(Crowd& regulars);
  void LoseMajority();
  void CheckRecovers(Crowd& regulars);
  Crowd& AddCrowd(const Crowd::Habits& habits);
  Pipeliner& AddPipeliner(const std::vector<uint64_t>& gids);

  World& world_;
  Cluster& cluster_;
  const GrayOptions& options_ = world_.scenario.lasting;
  const std::vector<std::unique_ptr<SimServer>>& servers_ = cluster_.shard().servers();
  std::deque<Crowd> crowds_;
  std::deque<Pipeliner> pipeliners_;
};

}  // namespace kdb::sim
