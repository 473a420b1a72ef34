// What must hold of a group once its faults are healed. Each check runs the loop while the group
// settles, and passes for a retired group. Violations become problems of `world`.
#pragma once

#include "pkg/testing/sim/server_group.h"

namespace kdb::sim {

// The group has a leader, and all members are ready. Returns whether that came about.
bool AwaitReady(World& world, const ServerGroup& group, const raftnode::Membership& members);
// Removed members serve nothing, and the catalog of `meta` lists `members`.
void CheckMembers(World& world, const ServerGroup& group, const raftnode::Membership& members,
                  const ServerGroup& meta);
// All members reach one index, and have the same state there.
void CheckReplicasAgree(World& world, const ServerGroup& group,
                        const raftnode::Membership& members);

}  // namespace kdb::sim
