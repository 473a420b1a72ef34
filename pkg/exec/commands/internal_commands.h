// The rows of the commands that proxies send and no client can name.
#pragma once

#include <span>

#include "pkg/redis/command.h"

namespace kdb::exec {

// With redis::AllCommands, these are all commands that a shard group knows.
std::span<const redis::Command* const> InternalCommands();

}  // namespace kdb::exec
