// Pub/sub while slots move. Each proxy has a feed with one subscriber of all channels, and a
// publisher that sends to the group that owns a channel's slot. A message arrives at most once, and
// in its publisher's order at one group. Without faults it also reaches every subscriber. Under
// faults, a subscriber that has heard a publisher gets all its messages up to the next reported
// gap.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Violations become problems of the world. Not thread-safe.
class Messages {
 public:
  // Both outlive it and what it leaves in the loop.
  Messages(World& world, Cluster& cluster);
  ~Messages();

  void Start();
  // From now on messages go to every group in turn, also to those without slots.
  void Probe() { probes_from_ = sent_.size(); }
  // True if a probe has reached all subscribers through each group.
  bool AllAreConnected() const;
  // Ends the probes. From now on no message may fail or be lost.
  void Rely();
  void Stop() { stopped_ = true; }
  // When the last messages have had time to arrive.
  void CheckDelivered() const;

 private:
  class Node;
  struct Sent {
    size_t publisher = 0;
    uint64_t gid = 0;
    std::set<size_t> receivers = {};
    bool rerouted = false;   // its publisher had seen the group leaving
    bool published = false;  // a broker has counted its receivers
  };

  World& world_;
  Cluster& cluster_;
  std::vector<std::unique_ptr<Node>> nodes_;  // one for each proxy
  std::vector<Sent> sent_;                    // a message's payload is its position
  std::optional<size_t> probes_from_;
  size_t reliable_from_ = SIZE_MAX;
  bool stopped_ = false;
};

}  // namespace kdb::sim
