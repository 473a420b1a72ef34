// Leaves a cluster as a release below the floor would, and starts today's servers on that data
// (../README.md). That release is not simulated: this class writes its logs.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/kv/entry.h"
#include "pkg/raft/types.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/op_log.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe. The steps are called in their order.
class OldCluster {
 public:
  static constexpr raft::Term kTerm = 1;  // of all old entries

  // Sets World::old_cluster, so it must be made before the Cluster. `world` outlives it, and the
  // loop does not run after its destruction.
  explicit OldCluster(World& world);

  // Writes the old logs of meta's founders, before their birth.
  void PrepareMeta(const ServerGroup& group);
  // Until StartGroups, the kv servers start no member, and this class answers for their groups.
  bool stands_in() const { return stands_in_; }
  void OwnSlots(uint64_t gid, const kv::OwnSlots& own) { owned_[gid].push_back(own); }
  // After Cluster::Boot: writes the logs of the shard groups, and starts their members. `log` gets
  // the old commands, so that the usual checks know their keys.
  void StartGroups(const Cluster& cluster, OpLog& log);
  // All absent members return, with a release from the floor on.
  void Finish();

  // `sender` sends its group's raise to the floor. It may crash now, or its whole group may.
  void OnRaise(uint64_t gid, testing::EndpointId sender);
  // A leader below the floor has refused a request.
  void NoteRefusal() { ++cases_["requests refused below the floor"]; }

  // How often each case came about.
  const std::map<std::string, uint64_t>& cases() const { return cases_; }

 private:
  using Entries = std::vector<std::string>;
  struct Absence {
    const ServerGroup* group;
    SimServer* server;
    bool is_old;  // it runs the old release; otherwise it is down
  };

  Entries EntriesOf(uint64_t gid, OpLog& log);
  void WriteLogs(const ServerGroup& group, const Entries& entries);
  void DrawAbsence(const ServerGroup& group, uint32_t version);
  void EndAbsence(uint64_t gid);

  World& world_;
  Random random_;
  bool stands_in_ = true;
  std::map<uint64_t, std::vector<kv::OwnSlots>> owned_;  // by group
  std::map<uint64_t, Absence> absences_;                 // by group
  std::map<uint64_t, const ServerGroup*> ambushes_;      // by group
  std::map<std::string, uint64_t> cases_;
};

}  // namespace kdb::sim
