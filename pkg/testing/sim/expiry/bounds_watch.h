// Notes in World::expiry all that the promise about TTLs depends on: each group's own clocks, the
// leaders without an anchor, and the owners of slots.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class BoundsWatch {
 public:
  // Both outlive it.
  BoundsWatch(World& world, const Cluster& cluster) : world_(world), cluster_(cluster) {}

  // Call it every 20 ms while servers run. It changes nothing in the cluster. At the first call,
  // the clocks of each group agree: an error that they share moves no log time later.
  void Look();

 private:
  // Of the errors that clocks have had, in milliseconds.
  struct Range {
    int64_t low = 0;
    int64_t high = 0;

    void Add(Range other);
    int64_t width() const { return high - low; }
  };
  struct Machine {
    Range errors;
    int64_t error_ms = 0;  // at the last look
    bool jumped_forward = false;
    uint64_t power_losses = 0;
    uint64_t life_under_leader = 0;  // the server's life when its group last had a leader
    bool anchored = false;
    std::optional<raft::Index> anchored_after;  // a leader has stamped an entry beyond this one
  };
  struct Group {
    Range most;      // of the clocks of most voters
    Range followed;  // also of the other clocks that a credit may have followed
    double drift_ms = 0;
    raft::Term term = 0;
    int64_t failovers = 0;
  };

  void LookAt(const ServerGroup& servers, Group& group);
  void NoteDrift(const ServerGroup& servers, Group& group) const;
  void NoteLag(const ServerGroup& servers, const Range& all, Group& group, Timeline& lag_ms);
  bool MayOverstateOutage(const ServerGroup& servers) const;
  bool MayUnderstateOutage(const ServerGroup& servers, const Range& most) const;
  void NoteAnchors(const ServerGroup& servers, const SimServer& leader);
  void AddMajority(const ServerGroup& servers, const std::vector<raft::NodeId>& voters,
                   Range& most) const;
  void NoteOwners();

  World& world_;
  const Cluster& cluster_;
  std::map<uint64_t, Group> groups_;
  std::map<testing::EndpointId, Machine> machines_;
  uint64_t catalog_version_ = 0;
  std::optional<Timeline::Time> looked_at_;
};

}  // namespace kdb::sim
