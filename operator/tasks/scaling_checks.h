// The checks before a step of scaling. Each is Done when the step may go ahead.
#pragma once

#include <string>

#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// ScalingIn while a group that is not chosen is left, else ScalingOut.
std::string ScalingReason(const Scope& scope);
// Returns a text that changes while slots move.
std::string ProgressOfSlots(const Scope& scope);

// The cluster has reached the floor, and meta's leader has confirmed the catalog.
Outcome CheckMeta(const Scope& scope);

// If one group has all slots and more are chosen, clients must have used no command that would fail
// across groups. The first check reads what RecordCrossGroup has kept, and the second asks meta.
Outcome CheckRecordedCommands(Scope& scope);
Outcome CheckCountedCommands(Scope& scope);

// The three checks above hold, and `calm`, the wait for other activities, is done.
Outcome CheckScaling(Scope& scope, const Outcome& calm);

// Returns the recent report of the group's leader, or null. Needs scope.moves.
const metapb::GroupUsage* UsageOf(const Scope& scope, uint64_t gid);

// The data of the groups that `gids` leaves out fits on the others' disks, below disk-warn. Needs
// scope.moves.
Outcome CheckRoom(const Scope& scope, const Gids& gids);

}  // namespace kdb::tasks
