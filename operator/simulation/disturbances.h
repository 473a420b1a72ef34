// Draws what happens to a cluster: changes of its spec, mistakes, and failures.
#pragma once

#include <functional>

#include "operator/simulation/controllers.h"
#include "operator/simulation/world.h"
#include "pkg/base/random.h"

namespace kdb::simulation {

struct Stage {
  World& world;
  Controllers& controllers;
  Random& random;
  // The operator ends after this many more writes, and a new one begins.
  std::function<void(int writes)> kill_operator;
};

struct Disturbance {
  // Takes it back. Empty: there is nothing to take back.
  std::function<void()> undo = {};
  // It must be taken back, because the operator does nothing meanwhile.
  bool must_end = false;
};

Json DrawSpec(Random& random);
// Does one thing to the cluster, which must be installed.
Disturbance Disturb(const Stage& stage);

}  // namespace kdb::simulation
