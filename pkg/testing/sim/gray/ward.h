// Makes servers of one group sick with the scenario's ailment, until they are healed.
#pragma once

#include <cstdint>
#include <map>

#include "pkg/testing/sim/server_group.h"

namespace kdb::sim {

// Not thread-safe.
class Ward {
 public:
  // Both outlive this object, and the loop does not run after its end.
  Ward(World& world, const ServerGroup& group) : world_(world), group_(group) {}

  // A repeated call changes nothing.
  void SetSick(SimServer& server, bool sick);
  void SetAllSick(bool sick);
  bool IsSick(const SimServer& server) const { return bouts_.contains(server.endpoint()); }

 private:
  void Afflict(SimServer& server);
  void Heal(SimServer& server);
  void KeepStarving(SimServer& server, uint64_t bout, bool runs);
  // Returns the links that the ailment cuts.
  std::vector<testing::SimNetwork::Link> CutsOf(const SimServer& server) const;

  World& world_;
  const ServerGroup& group_;
  const GrayOptions& options_ = world_.scenario.lasting;
  std::map<testing::EndpointId, uint64_t> bouts_;  // numbers the sickness of each sick server
  uint64_t last_bout_ = 0;
};

}  // namespace kdb::sim
