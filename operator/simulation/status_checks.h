// Holds the conditions Ready, FaultTolerant and BackupHealthy against what is true in the world.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "operator/simulation/world.h"

namespace kdb::simulation {

// A status cannot be newer than the operator's watches. So while a watch is late, a fault counts
// only if it has lasted since the last pass in which no watch was late. Not thread-safe.
class StatusChecks {
 public:
  // `world` outlives it.
  explicit StatusChecks(World& world) : world_(world) {}

  // Call it once the pass has got its watches.
  void BeforePass();
  // Call it after a whole pass.
  void AfterPass();

 private:
  enum class Claim { kHibernated, kHealthy, kFaultTolerant, kBackupHealthy };
  // A claim of the status, and a text that says why the claim would be false.
  using Fault = std::pair<Claim, std::string>;

  std::set<Fault> Faults() const;
  bool IsClaimed(Claim claim) const;

  World& world_;
  std::set<Fault> lasting_;
};

}  // namespace kdb::simulation
