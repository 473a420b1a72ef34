// Tells scripts from other commands. Shards and proxies must agree on it, because a refused script
// holds up its whole session (pkg/kv/FORMAT.md).
#pragma once

#include "pkg/redis/command.h"

namespace kdb::redis {

// True for EVAL and EVALSHA, which may write keys that their arguments do not name.
inline bool RunsScript(const Command& command) {
  return command.may_write && (command.flags & kMovableKeys) != 0;
}

}  // namespace kdb::redis
