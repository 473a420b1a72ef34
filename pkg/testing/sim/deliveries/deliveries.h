// The workload of scenarios with `deliveries`. At each proxy a worker adds entries to one stream,
// and reads and acknowledges them in one consumer group. ../README.md lists what must hold.
#pragma once

#include <memory>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/deliveries/delivery_ledger.h"

namespace kdb::sim {

// Violations become problems of the world. In a scenario without deliveries nothing happens. Not
// thread-safe.
class Deliveries {
 public:
  // Both outlive it.
  Deliveries(World& world, Cluster& cluster);
  ~Deliveries();

  void Start();
  // Commands that are under way go on.
  void Stop();
  // Runs the workload once more, in a cluster without faults, until every entry is acknowledged.
  // False: there is a problem.
  bool Finish();

 private:
  class Worker;

  World& world_;
  DeliveryLedger ledger_;
  bool adding_ = true;
  std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace kdb::sim
