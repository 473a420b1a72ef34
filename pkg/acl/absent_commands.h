// Rules from another server may name commands that ERaftKDB does not have, as in "-debug".
#pragma once

#include <string_view>

namespace kdb::acl {

// Whether only Redis 7 or 8, Valkey 9 or a module has this command or subcommand. `name` is in
// lower case. Any other unknown name may be a mistyped "-flushall", and must be refused.
bool IsAbsentCommand(std::string_view name);
// IsAbsentCommand for a category, without its '@'. These have only absent commands.
bool IsAbsentCategory(std::string_view name);

}  // namespace kdb::acl
