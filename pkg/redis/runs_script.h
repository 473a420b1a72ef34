// Tells scripts from other commands. Shards and proxies must agree on it, because a refused script
// holds up its whole session (pkg/kv/FORMAT.md).
#pragma once

#include "pkg/redis/command.h"

namespace kdb::redis {

// True for EVAL, EVALSHA and their _RO forms, which may use keys that their arguments do not name.
inline bool IsEval(const Command& command) { return command.is(kEvaluates); }

// True for those of them that may write.
inline bool RunsScript(const Command& command) { return command.may_write && IsEval(command); }

// True for scripts, and for SORT and SORT_RO, whose patterns name keys.
inline bool UsesUnnamedKeys(const Command& command) {
  return IsEval(command) || command.is(kDerivesKeys);
}

// True for those of them that go through the log. If one is refused, it holds up its session.
inline bool WritesWithUnnamedKeys(const Command& command) {
  return Writes(command) && UsesUnnamedKeys(command);
}

}  // namespace kdb::redis
