#include "pkg/exec/growth.h"

#include <algorithm>
#include <string>

#include "pkg/exec/scripting/function_store.h"
#include "pkg/exec/scripting/script_store.h"
#include "pkg/redis/runs_script.h"
#include "pkg/script/text/called_commands.h"

namespace kdb::exec {
namespace {

bool NeedsRoom(const redis::Command& command) { return (command.flags & redis::kDenyOom) != 0; }

bool ScriptMayGrow(std::string_view text, uint32_t level) {
  const auto called = script::CalledCommands(text);
  return !called || std::any_of(called->begin(), called->end(), [level](const std::string& name) {
    const redis::Command* command = redis::FindCommand(name);
    return command != nullptr && command->level <= level && NeedsRoom(*command);
  });
}

bool FunctionMayGrow(std::string_view name, const storage::Reader& state, uint32_t level) {
  const absl::StatusOr<std::optional<StoredFunction>> found = FindFunction(state, name);
  if (!found.ok()) return true;
  const std::optional<StoredFunction>& function = *found;
  if (!function || (function->flags & script::kNoWritesFlag) != 0) return false;
  const absl::StatusOr<std::string> code = ReadLibraryCode(state, *function);
  return !code.ok() || ScriptMayGrow(*code, level);
}

}  // namespace

bool MayGrow(const redis::Command& command, std::span<const std::string_view> args,
             const storage::Reader& state, uint32_t level) {
  if (!redis::RunsScript(command)) return NeedsRoom(command);
  if (command.is(redis::kCallsFunction)) return FunctionMayGrow(args[1], state, level);
  if (!command.is(redis::kByDigest)) return ScriptMayGrow(args[1], level);
  std::string text;
  const absl::StatusOr<bool> found = ScriptStore::Find(state, ParseDigest(args[1]), &text);
  return !found.ok() || (*found && ScriptMayGrow(text, level));
}

}  // namespace kdb::exec
