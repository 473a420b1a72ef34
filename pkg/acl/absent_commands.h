// Rules from a Redis server may name commands that ERaftKDB does not have, as in "-debug".
#pragma once

#include <string_view>

namespace kdb::acl {

// Whether only Redis 7.4 has this command or subcommand. `name` is in lower case.
bool IsAbsentCommand(std::string_view name);

}  // namespace kdb::acl
