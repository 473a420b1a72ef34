// What WAIT answers, from the catalog.
#pragma once

#include <cstdint>

#include "proto/catalog.pb.h"

namespace kdb::proxy {

// Replicas beside the leader that are certain to have an acknowledged write, whichever group it
// went to: a majority has it on disk. 0: no group has joined.
int64_t CertainReplicas(const catalog::Catalog& catalog);

}  // namespace kdb::proxy
