// The workload of scenarios with `copies`. At each proxy a client copies and renames one sorted
// set in steps, shortens the copies, and writes to the set. ../README.md lists what must hold.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/copies/copier.h"

namespace kdb::sim {

// Violations become problems of the world. In a scenario without copies nothing happens. Not
// thread-safe.
class Copies {
 public:
  // Both outlive it.
  Copies(World& world, Cluster& cluster);

  // How many keys it may have in database 0. A count of two groups can see both of the set's names.
  static size_t MostKeys(const Scenario& scenario) { return scenario.copies ? 3 : 0; }

  void Start();
  // Rounds that are under way go on.
  void Stop();
  // Runs the workload once more, in a cluster without faults. False: there is a problem.
  bool Finish();

  uint64_t reads() const { return set_.reads; }

 private:
  World& world_;
  CopiedSet set_;
  std::vector<std::unique_ptr<Copier>> copiers_;
};

}  // namespace kdb::sim
