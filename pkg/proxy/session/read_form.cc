#include "pkg/proxy/session/read_form.h"

#include <utility>
#include <vector>

namespace kdb::proxy {

// A call that stores has its destination as a second key.
const redis::Command& RowToRun(const redis::Command& command,
                               std::span<const std::string_view> args) {
  if (command.read_form.empty()) return command;
  std::vector<int> positions;
  redis::KeyPositions(command, args, &positions);
  return positions.size() == 1 ? *redis::FindCommand(command.read_form) : command;
}

void UseReadForm(routing::QueuedCommand& queued) {
  if (queued.command->read_form.empty()) return;
  std::vector<std::string_view> args;
  queued.args.Views(&args);
  const redis::Command& row = RowToRun(*queued.command, args);
  args.front() = row.name;
  routing::OwnedArgs renamed;
  for (const std::string_view arg : args) renamed.Add(arg);
  queued.command = &row;
  queued.args = std::move(renamed);
}

void RestoreName(const redis::Command& command, std::string& reply) {
  if (!reply.starts_with('-')) return;
  const size_t at = reply.find(command.read_form);
  if (at != reply.npos) reply.replace(at, command.read_form.size(), command.name);
}

}  // namespace kdb::proxy
