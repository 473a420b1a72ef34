#include "pkg/server/batch_subscribers.h"

#include <algorithm>
#include <vector>

#include "pkg/redis/command.h"
#include "pkg/redis/runs_script.h"
#include "pkg/wire/batch.h"
#include "pkg/wire/loan.h"

namespace kdb::server {
namespace {

constexpr size_t kMostScriptArguments = 16 << 10;  // that one batch offers as channels

using ScriptNeed = redis::Publishers::Need;
using ArgumentVisitor =
    absl::FunctionRef<void(bool of_script, size_t position, std::string_view argument)>;

// Visits the arguments of scripts, PUBLISH and SPUBLISH, also inside a cross-shard transaction.
void VisitPublishers(std::string_view batch, ArgumentVisitor visit, bool in_run = false) {
  enum class Role : uint8_t { kOther, kScript, kPublish, kRun };
  Role role = Role::kOther;
  size_t position = 0;
  const auto on_command = [&](std::string_view name, size_t /*arguments*/) {
    position = 0;
    role = name == wire::kRunCommand && !in_run ? Role::kRun : Role::kOther;
    const redis::Command* command = redis::FindCommand(name);
    if (command != nullptr && redis::IsEval(*command)) role = Role::kScript;
    if (command != nullptr && (command->flags & redis::kPubSub) != 0) role = Role::kPublish;
    return true;
  };
  wire::AllCommands(batch, on_command, [&](std::string_view argument) {
    ++position;
    if (role == Role::kRun && position == 2) VisitPublishers(argument, visit, /*in_run=*/true);
    if (role == Role::kScript || role == Role::kPublish) {
      visit(role == Role::kScript, position, argument);
    }
    return true;
  });
}

std::vector<std::string_view> LikelyChannels(std::string_view batch) {
  std::vector<std::string_view> channels;
  VisitPublishers(batch, [&](bool of_script, size_t position, std::string_view argument) {
    const bool likely =
        of_script ? position > 2 && argument.size() <= kLongestChannelArgument : position == 1;
    // A PUBLISH whose channel was left out would be deferred for ever.
    const bool has_room = !of_script || channels.size() < kMostScriptArguments;
    if (likely && has_room) channels.push_back(argument);
  });
  return channels;
}

}  // namespace

std::string SubscribersForBatch(std::string_view batch, const SubscriberSources& sources) {
  const pubsub::SubscriberTable& table = sources.table;
  const bool counts_receivers = table.settled();
  if (!counts_receivers && !sources.asked) return {};
  if (counts_receivers && table.bytes() == 0) return table.All();  // cheaper than a look at the ops
  const bool is_small = table.bytes() <= kSmallSubscriberBytes;
  bool has_script = false;
  ScriptNeed need = ScriptNeed::kNothing;
  VisitPublishers(batch, [&](bool of_script, size_t position, std::string_view argument) {
    if (position != 1) return;
    has_script |= of_script;
    const bool looks_up = of_script && !is_small;
    need = std::max(need, looks_up ? sources.publishers.NeedOf(argument) : ScriptNeed::kArguments);
  });
  if (!counts_receivers) return has_script ? table.All() : std::string();
  if (has_script && sources.asked) need = ScriptNeed::kAllNames;
  if (need == ScriptNeed::kNothing) {
    return std::string(has_script ? 1 : 0, redis::SubscriberCounts::kWithheld);
  }
  if (is_small) return table.All();
  return table.Select(LikelyChannels(batch), need == ScriptNeed::kAllNames);
}

}  // namespace kdb::server
