// Receives the lines of redis.log (ShardState::SetScriptLog).
#pragma once

#include "pkg/exec/scripting/script_log.h"

namespace kdb::kv {

using exec::ScriptLines;
using exec::ScriptLog;

}  // namespace kdb::kv
