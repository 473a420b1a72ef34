// Draws what happens to a cluster: changes of its spec, mistakes, and failures.
#pragma once

#include <functional>
#include <initializer_list>
#include <map>
#include <string>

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

template <typename T>
T OneOf(Random& random, std::initializer_list<T> choices) {
  return choices.begin()[random.Uniform(choices.size())];
}
// Draws the name of an object. Empty if there is none.
std::string AnyOf(const Stage& stage, const kube::Kind& kind);
// Sets fields of the spec, by JSON pointer. A rollback gives all of them their old values.
Disturbance ChangeFields(const Stage& stage, const std::map<std::string, Json>& fields);

Json DrawSpec(Random& random);
// Does one thing to the cluster, which must be installed.
Disturbance Disturb(const Stage& stage);

}  // namespace kdb::simulation
