// Notes the cluster's outages and unequal clocks in World::troubles.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class TroubleWatch {
 public:
  // Both outlive it.
  TroubleWatch(World& world, const Cluster& cluster) : world_(world), cluster_(cluster) {}

  // Call it every few milliseconds. It changes nothing in the cluster.
  void Look();

 private:
  using Time = Troubles::Time;

  // A leader's last entry, and when the watch saw it.
  struct Goal {
    raft::Term term = 0;
    raft::Index index = 0;
    Time since{0};
  };

  bool Serves(const ServerGroup& group);
  bool ReachesProxies(const SimServer& leader) const;
  void NoteService(bool all_serve);
  bool IsHindered() const;
  bool ClocksAreInStep() const;
  std::vector<const ServerGroup*> ShardGroups() const;

  World& world_;
  const Cluster& cluster_;
  std::map<uint64_t, Goal> goals_;  // by group
  Time looked_at_{0};
  // An outage lasts until the proxies have had the time to recover from it.
  std::optional<Time> outage_since_ = Time(0);
  Time served_since_{0};
  Time clocks_parted_at_{0};
};

}  // namespace kdb::sim
