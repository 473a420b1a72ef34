// The workload of scenarios with `queues`. At each proxy a producer pushes to lists and sorted
// sets, and consumers pop with blocking commands. ../README.md lists what must hold.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/consumer.h"
#include "pkg/testing/sim/op_log.h"
#include "pkg/testing/sim/page_audit.h"
#include "pkg/testing/sim/producer.h"

namespace kdb::sim {

// Violations become problems of the world. The checks run the loop, need a cluster without
// faults, and return false after a problem. In a scenario without queues nothing happens. Not
// thread-safe.
class Queues {
 public:
  // Both outlive it.
  Queues(World& world, Cluster& cluster);

  // How many keys it may have in database 0.
  static size_t MostKeys(const Scenario& scenario);

  void Start();
  // No new commands are sent. Consumers that are blocked stay so.
  void Stop();

  // Every consumer gets its reply, unless it has no timeout and all of its keys are empty.
  bool NoneSleeps();
  // Runs the workload once more, then empties all keys and accounts for their elements. `calls`
  // are those of the other clients, which may flush.
  bool Finish(const std::vector<Call>& calls);
  // Audits the pages of all workloads, and waits until no garbage and no open copy is left.
  void CheckPages();

 private:
  // Describes a consumer that should have a reply by now; empty: there is none.
  std::string FindSleeper();
  void DismissConsumers();
  // A blocked consumer must get an element that its producer takes away at once.
  void CheckShortLivedPush();
  void EmptyAll();
  void Empty(const QueueKey& key);
  // Returns whether the ledger now knows every pop of the logs.
  bool ReplayLogs();
  // Waits for the reply. False: it is an error.
  bool Ask(uint8_t database, Words args, const QueueUser::Then& then = {});
  // Audits every replica, and returns what the leaders have left.
  Leftovers Audit();

  World& world_;
  Cluster& cluster_;
  std::vector<std::unique_ptr<Producer>> producers_;
  std::vector<std::unique_ptr<Consumer>> consumers_;
};

}  // namespace kdb::sim
