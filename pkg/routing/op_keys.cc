#include "pkg/routing/op_keys.h"

#include <vector>

#include "pkg/redis/databases.h"

namespace kdb::routing {

void ForEachKey(const ShardOp& op,
                absl::FunctionRef<void(std::string_view key, uint8_t database)> visit) {
  std::vector<std::string_view> args;
  std::vector<int> positions;
  auto visit_command = [&](const redis::Command& command, const OwnedArgs& owned,
                           uint8_t database) {
    owned.Views(&args);
    redis::KeyPositions(command, args, &positions);
    redis::ForEachKey(command, args, positions, database, visit);
  };
  op.ForEachCommand(visit_command);
  if (op.transaction == nullptr) return;
  for (const WatchedKey& watched : op.transaction->watches) visit(watched.key, watched.database);
}

const redis::Command* CommandAbove(const ShardOp& op, uint32_t level) {
  std::vector<std::string_view> args;
  auto is_above = [&](const redis::Command& command, const OwnedArgs& owned) {
    if (command.level > level) return true;
    if (command.newer_form.level <= level) return false;
    owned.Views(&args);
    return redis::ArityMatches(command, args.size()) && redis::HasNewerForm(command, args, level);
  };
  if (is_above(*op.command, op.args)) return op.command;
  if (op.transaction == nullptr) return nullptr;
  for (const QueuedCommand& queued : op.transaction->commands) {
    if (is_above(*queued.command, queued.args)) return queued.command;
  }
  return nullptr;
}

}  // namespace kdb::routing
