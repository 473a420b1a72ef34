#include "pkg/redis/one_group.h"

#include "pkg/redis/databases.h"

namespace kdb::redis {

bool NeedsOneGroup(const Command& command, std::span<const std::string_view> args,
                   uint8_t database) {
  return command.is(kChangesFunctions) || WholeDatabases(command, args, database).any();
}

}  // namespace kdb::redis
