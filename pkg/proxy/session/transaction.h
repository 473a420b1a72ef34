// What a connection keeps from MULTI to EXEC, and from WATCH on.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "pkg/redis/command.h"
#include "pkg/resp/request_parser.h"
#include "pkg/routing/router.h"

namespace kdb::proxy {

// Limits the memory of queued commands, watched keys and conditions, with their overhead.
inline constexpr size_t kMaxQueuedBytes = 32 << 20;
// A command takes this beside its arguments: its QueuedCommand, its place among the replies of
// EXEC, and the allocator's rounding.
inline constexpr size_t kBytesPerQueuedCommand = 128;
static_assert(sizeof(routing::QueuedCommand) + sizeof(std::string) <= kBytesPerQueuedCommand);

// Not thread-safe.
class Transaction {
 public:
  // MULTI, EXEC, DISCARD, WATCH and UNWATCH.
  static bool Handles(const redis::Command& command) {
    return command.is(redis::kControlsTransaction);
  }
  static bool IsExec(const redis::Command& command);
  // WATCH is the only one of these commands that has keys.
  static bool IsWatch(const redis::Command& command) {
    return Handles(command) && command.first_key != 0;
  }
  // Whether the command waits for EXEC while a transaction is open.
  static bool Queues(const redis::Command& command);

  bool open() const { return open_; }
  // Nothing is kept.
  bool idle() const { return !open_ && !failed_ && watches_.empty(); }
  // A WATCH has failed, or a command was refused since MULTI: EXEC runs nothing.
  bool failed() const { return failed_; }
  size_t commands() const { return commands_.size(); }
  std::span<const routing::QueuedCommand> queued() const { return commands_; }
  // Returns the database of the next command, which a queued SELECT may have changed.
  uint8_t NextDatabase(uint8_t selected) const { return database_.value_or(selected); }
  // Counts its commands, watched keys and conditions.
  size_t bytes() const { return bytes_; }

  // Whether a command that it Handles goes to shard groups now. If so, `next` says what it sends.
  bool NeedsShards(const redis::Command& command, routing::NextCommand& next) const;
  // The encoded reply to MULTI, DISCARD or UNWATCH.
  std::string_view Run(const redis::Command& command);
  // The encoded reply: QUEUED, or an error.
  std::string Queue(const redis::Command& command, const resp::Args& args, uint8_t selected);
  // The next EXEC runs nothing, unless UNWATCH or DISCARD comes first.
  void Fail();
  // The encoded reply to WATCH, of which the shard group said `versions` (kdb.watch). A key that is
  // watched already keeps its version. `router`, if not null, tells which groups gave the versions.
  // An error fails the transaction, because some clients do not read this reply.
  std::string Watch(std::vector<std::string> keys, uint8_t database, std::string versions,
                    const routing::Router* router = nullptr);

  // Returns a kdb.if for each condition in `exec`, the arguments of EXEC. Their keys are in the
  // database `selected`, whatever SELECT was queued. An error is the reason to discard the
  // transaction: a condition is malformed, or the conditions do not fit.
  absl::StatusOr<std::vector<routing::QueuedCommand>> Conditions(const resp::Args& exec,
                                                                 uint8_t selected);

  std::vector<routing::QueuedCommand> TakeCommands() { return std::move(commands_); }
  std::vector<routing::WatchedKey> TakeWatches();

 private:
  struct Watched {
    uint64_t version;
    uint64_t gid;
  };

  bool Fits(size_t bytes);

  bool open_ = false;
  bool failed_ = false;
  size_t bytes_ = 0;
  std::vector<routing::QueuedCommand> commands_;
  std::optional<uint8_t> database_;  // of the last SELECT that was queued
  absl::flat_hash_map<std::pair<uint8_t, std::string>, Watched> watches_;  // by database and key
};

}  // namespace kdb::proxy
