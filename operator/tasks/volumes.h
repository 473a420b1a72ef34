// The sizes of a cluster's volumes.
#pragma once

#include <cstdint>
#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Returns the size of the smallest volume of the component (meta or shard), as far as its claim has
// asked for it. The CRD refuses a size below that, and larger volumes stay as they are.
uint64_t GrantedBytes(const Scope& scope, const std::string& component);

}  // namespace kdb::tasks
