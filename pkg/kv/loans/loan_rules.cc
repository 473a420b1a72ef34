#include "pkg/kv/loans/loan_rules.h"

#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/exec/lenders.h"
#include "pkg/kv/moves/importer.h"
#include "pkg/redis/one_group.h"
#include "pkg/redis/table/cluster_rows.h"
#include "pkg/redis/table/hold_rows.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/redis/table/stream_rule_rows.h"

namespace kdb::kv {

bool IgnoresLoans(const wire::Op& op, uint32_t level) {
  const redis::Command* command = nullptr;
  if (op.kind != wire::OpKind::kSingle || op.commands.size() != 1 ||
      !exec::ResolveOnShard(op.commands[0], &command, level).ok()) {
    return false;
  }
  if (command == &redis::kKdbSlotKeys) return true;
  if (command->has_keys() || command == &redis::kKdbScan || command == &redis::kKdbSetHold ||
      command == &redis::kKdbSetStreamRule) {
    return false;
  }
  return (command->flags & redis::kWrite) == 0 ||
         (command->categories & redis::acl::kKeyspace) == 0;
}

bool MayBorrow(const redis::Command& command, const wire::CommandArgs& args,
               const exec::Environment& env) {
  if (command.is(redis::kAnyGroup)) return true;
  if (redis::ReadsOnlyNames(command)) return exec::LendersOf(env) != nullptr;
  return !redis::NeedsOneGroup(command, args, env.database) && !IsImport(command) &&
         &command != &redis::kKdbSlotKeys &&
         (command.has_keys() || !command.is(redis::kProxiesOnly));
}

}  // namespace kdb::kv
