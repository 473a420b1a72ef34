// The commands that cannot run across shard groups.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "pkg/redis/command.h"

namespace kdb::redis {

// Whether it is KEYS, SCAN, DBSIZE or RANDOMKEY. Rounds can run these from kOrderLevel on.
bool ReadsOnlyNames(const Command& command);

// Whether no round can run this call, even at kOrderLevel. A transaction or a script with it needs
// all of its slots in one group. `args` has the command's arity, and `database` is the selected
// one.
bool NeedsOneGroup(const Command& command, std::span<const std::string_view> args,
                   uint8_t database);

}  // namespace kdb::redis
