// Models a cluster autoscaler, which needs World::autoscaler_delay for each change of the nodes.
#pragma once

#include <set>
#include <string>

#include "operator/simulation/world.h"

namespace kdb::simulation {

class Autoscaler {
 public:
  explicit Autoscaler(World& world) : world_(world) {}

  // Orders a node for a pod that fits nowhere else, and removes the objects of destroyed nodes.
  // Preferences never cause an order.
  void Step();

 private:
  World& world_;
  std::set<std::string> growing_zones_;
  std::set<std::string> removed_nodes_;
};

}  // namespace kdb::simulation
