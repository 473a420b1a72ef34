// Checks the commands that span many slots or all groups (keyspace_calls.cc).
#pragma once

#include <vector>

#include "pkg/testing/sim/op_log.h"

namespace kdb::sim {

// Violations become problems of `world`:
//   - DBSIZE, KEYS and SCAN cover each slot once: they miss no wide key that is certainly there,
//   and
//     show none twice, and none that FLUSHALL has certainly removed;
//   - a read sees no value of a wide MSET that was overwritten before the read began, be it by a
//     later part of the same MSET.
void CheckKeyspaceCalls(const std::vector<Call>& calls, World& world);

}  // namespace kdb::sim
