#include "pkg/redis/one_group.h"

#include "pkg/redis/databases.h"

namespace kdb::redis {

bool ReadsOnlyNames(const Command& command) {
  return (command.route == Route::kAllGroups || command.route == Route::kScan) &&
         (command.categories & acl::kKeyspace) != 0 && !Writes(command) &&
         !command.is(kProxiesOnly);
}

bool NeedsOneGroup(const Command& command, std::span<const std::string_view> args,
                   uint8_t database) {
  if (ReadsOnlyNames(command)) return false;
  return command.is(kChangesFunctions) || WholeDatabases(command, args, database).any();
}

}  // namespace kdb::redis
