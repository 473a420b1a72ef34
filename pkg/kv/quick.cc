// What the raft role may execute itself: the rest could hold up heartbeats.
#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/kv/shard_state.h"
#include "pkg/redis/command.h"
#include "pkg/redis/stream_trim.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {
namespace {

// Reads that ride the log may go through all keys, and generic commands through all of a value.
bool IsQuickWrite(const redis::Command* command, size_t arguments) {
  if (command == nullptr) return false;
  const bool bare = arguments == static_cast<size_t>(std::abs(command->arity));
  return command->is(redis::kQuick) || (bare && command->is(redis::kQuickWithoutOptions));
}

// Those that look at one record for each key.
bool LooksAtKeys(std::string_view name, size_t /*arguments*/) {
  const redis::Command* command = exec::FindInternalCommand(name);
  if (command == nullptr) command = redis::FindCommand(name);
  constexpr uint32_t kWanted = redis::kReadonly | redis::kFast;
  return command != nullptr && (command->flags & kWanted) == kWanted && command->first_key != 0;
}

// About a dozen GETs. More are worth a thread of their own.
constexpr size_t kMaxQuickReadBytes = 512;

// As many as a proxy puts into a batch of single commands. A transaction may have more.
constexpr size_t kMaxQuickWrites = 512;

}  // namespace

bool IsQuickRead(std::string_view batch) {
  return batch.size() <= kMaxQuickReadBytes && wire::AllCommands(batch, LooksAtKeys);
}

bool ShardState::IsQuick(const raft::Entry& entry) const {
  const std::optional<std::string_view> batch = BatchOf(entry);
  if (!batch || DiskIsSlow()) return false;
  size_t writes = 0;
  const redis::Command* command = nullptr;
  auto quick = [&](std::string_view name, size_t arguments) {
    command = redis::FindCommand(name);
    return ++writes <= kMaxQuickWrites && IsQuickWrite(command, arguments);
  };
  // A field or a value that looks like such an option only takes the slower way.
  auto stays_quick = [&command](std::string_view argument) {
    constexpr auto kKeep = redis::StreamRefs::kKeep;
    return !command->is(redis::kTrimsStream) ||
           redis::ParseStreamRefs(argument).value_or(kKeep) == kKeep;
  };
  return wire::AllCommands(*batch, quick, stays_quick);
}

}  // namespace kdb::kv
