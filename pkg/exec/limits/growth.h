// What the running op has done to the databases that have a limit. admission.h keeps it.
#pragma once

#include <array>
#include <cstdint>

#include "pkg/redis/databases.h"

namespace kdb::exec {

struct Growth {
  // The op is a script or a transaction, so a full database judges the op at its end.
  bool judged_at_end = false;
  uint64_t rev_before = 0;  // with judged_at_end: the op writes only higher revisions
  redis::DatabaseSet grown = {};

  // The other sets have only full databases.
  redis::DatabaseSet overfilled = {};  // a command may have grown it
  redis::DatabaseSet removed = {};     // a command may have removed something
  redis::DatabaseSet updated = {};     // a command has written a hash that is older than the op
  redis::DatabaseSet added = {};       // the op does more than a worker's update of a job
  // Valid for the databases in `overfilled` or `removed`.
  std::array<uint64_t, redis::kDatabases> keys_before = {};
};

}  // namespace kdb::exec
