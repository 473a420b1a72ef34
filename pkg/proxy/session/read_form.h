// Runs a write that stores nothing as the read that does the same: GEORADIUS without STORE. It then
// takes no log entry, and holds up no other write.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "pkg/redis/command.h"
#include "pkg/routing/shard_op.h"

namespace kdb::proxy {

// Returns the row of the read, or `command`. Shard groups need the row's name in place of args[0].
const redis::Command& RowToRun(const redis::Command& command,
                               std::span<const std::string_view> args);
// Turns a command of a transaction into its read, if it has one.
void UseReadForm(routing::QueuedCommand& queued);
// Puts the name of `command` into an error that names its read.
void RestoreName(const redis::Command& command, std::string& reply);

}  // namespace kdb::proxy
