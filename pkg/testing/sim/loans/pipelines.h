// The clients of scenarios with `order`. ../order/README.md lists what must hold.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/order/workload.h"

namespace kdb::sim {

// Violations become problems of the world. In other scenarios it does nothing. Not thread-safe.
class Pipelines {
 public:
  // Both outlive it.
  Pipelines(World& world, Cluster& cluster);
  ~Pipelines();

  static size_t MostKeys(const Scenario& scenario) {
    return scenario.has_order() ? order::Keys::kMost : 0;
  }

  void Start();
  void Stop();
  // Runs the workload once more in a cluster without faults, and judges all calls. False: there is
  // a problem.
  bool Finish();

 private:
  class Sender;
  enum class Phase { kFaults, kCalm, kLastReads };

  bool IsExcused(Troubles::Time began, std::string_view error) const;
  bool AwaitIdle();

  World& world_;
  std::unique_ptr<order::History> history_;
  std::unique_ptr<order::Workload> workload_;
  std::vector<std::unique_ptr<Sender>> senders_;
  std::vector<Troubles::Time> began_;  // by call
  size_t call_limit_ = 0;
  Phase phase_ = Phase::kFaults;
};

}  // namespace kdb::sim
