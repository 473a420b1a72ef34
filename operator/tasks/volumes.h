// The sizes of a cluster's volumes.
#pragma once

#include <cstdint>
#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Returns the most bytes that a claim of the component (meta or shard) has asked for and got. The
// CRD refuses a size below that.
uint64_t GrantedBytes(const Scope& scope, const std::string& component);

}  // namespace kdb::tasks
