// The steps that both kinds of spec.moveMembers share: to other volumes, and to other nodes.
#pragma once

#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Is done when no roll, rescue or move of slots is under way.
Outcome AwaitCalm(const Scope& scope);
// Is done when the group can spare any one member.
Outcome AwaitWholeGroup(const Scope& scope, uint64_t gid);

// Is done when the server does not lead.
Outcome HandOver(Scope& scope, const Server& server);
// Deletes the claim. RepairMembers and KeepMembers then give the member a new volume.
Outcome GiveUpVolume(Scope& scope, const Server& server, const std::string& why);

}  // namespace kdb::tasks
