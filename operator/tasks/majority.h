// Finds out whether a group has lost so many members that it cannot repair itself.
#pragma once

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// The member's address answers from an empty directory, which is no member yet.
bool HasEmptyVolume(const Scope& scope, const catalog::Group& group, const catalog::Member& member);

}  // namespace kdb::tasks
