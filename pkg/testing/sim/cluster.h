// A whole cluster: meta servers, shard groups, proxies in front of them.
#pragma once

#include <memory>
#include <vector>

#include "pkg/testing/sim/operator.h"
#include "pkg/testing/sim/server_group.h"
#include "pkg/testing/sim/sim_proxy.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class Cluster {
 public:
  // `world` outlives it. All servers start; the proxies do after Boot.
  explicit Cluster(World& world);

  // Runs until all members run and own all slots, while leaders of meta come and go.
  // False: it did not come to that.
  bool Boot();

  // Starts passive servers for the next group id. Nobody joins them here.
  ServerGroup& AddGroup(int members);

  ServerGroup& meta() { return *groups_.front(); }
  ServerGroup& shard() { return *groups_[1]; }  // the first
  // Meta's, then the shard groups.
  const std::vector<std::unique_ptr<ServerGroup>>& groups() const { return groups_; }
  const std::vector<SimServer*>& servers() const { return servers_; }  // of all groups
  const std::vector<std::unique_ptr<SimProxy>>& proxies() const { return proxies_; }
  const std::vector<std::unique_ptr<Operator>>& operators() const { return operators_; }

 private:
  void Bootstrap();
  void StartOperators();
  void EndMetaLeader();
  bool AllRun() const;  // who are to be members
  bool OwnsAllSlots() const;

  World& world_;
  std::vector<std::unique_ptr<ServerGroup>> groups_;
  std::vector<SimServer*> servers_;
  std::vector<std::unique_ptr<SimProxy>> proxies_;
  std::vector<std::unique_ptr<Operator>> operators_;  // one for each shard group
};

}  // namespace kdb::sim
