// The workload of scenarios with `bank`: commands whose keys lie in several groups. ../README.md
// lists what must hold.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/loans/porter.h"
#include "pkg/testing/sim/loans/teller.h"
#include "pkg/testing/sim/loans/timekeeper.h"
#include "pkg/testing/sim/restored_cluster.h"

namespace kdb::sim {

// Violations become problems of the world. In a scenario without a bank it has no clients. Not
// thread-safe.
class Bank {
 public:
  // Both outlive it.
  Bank(World& world, Cluster& cluster);

  // How many keys it may have. A count of two groups can see both names of a renamed key.
  static size_t MostKeys(const Scenario& scenario) {
    return scenario.has_bank() ? Accounts::kCount + Stock::kMostKeys : 0;
  }

  void Start();
  void Stop();

  // These two run the simulation, in a cluster without faults. False: there is a problem.
  // Waits until no group has a loan or a decision. Other clients make some, too.
  bool AwaitSettled();
  // Runs the workload once more, and reads what it has left.
  bool Finish();

  // Takes the restored keys as a read during `mark`. Only an exact mark is one moment.
  absl::Status JudgeRestore(RestoredCluster& restored, const Call& mark, bool exact);
  // Comes last. It does nothing unless Finish has succeeded.
  void CheckHistory();

  uint64_t transfers() const { return accounts_.transfers; }

 private:
  bool idle() const;
  bool IsSettled() const;
  absl::StatusOr<std::string> ReadFromCluster(const Words& args);
  // `read` returns the reply to a command. This returns the accounts, or what is wrong.
  absl::StatusOr<Words> Audit(const std::function<absl::StatusOr<std::string>(const Words&)>& read,
                              bool may_be_empty) const;

  World& world_;
  Cluster& cluster_;
  Accounts accounts_;
  Stock stock_;
  TimeReadings times_;
  std::vector<std::unique_ptr<BankClient>> clients_;
  Words last_values_;  // of the accounts
};

}  // namespace kdb::sim
