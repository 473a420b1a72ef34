// Which commands may need room for more data.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "pkg/exec/executor.h"
#include "pkg/redis/command.h"
#include "pkg/storage/engine.h"

namespace kdb::exec {

// True for what Redis refuses without memory (the flag denyoom), and for scripts that may call such
// a command. `state` has what EVALSHA and FCALL name; if it cannot be read, they may. A script
// does not know the commands above `level`.
bool MayGrow(const redis::Command& command, std::span<const std::string_view> args,
             const storage::Reader& state, uint32_t level = kNewestLevel);

}  // namespace kdb::exec
