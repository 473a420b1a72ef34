#include "pkg/proxy/session/transaction.h"

#include <fmt/format.h>

#include <optional>

#include "pkg/base/free_memory.h"
#include "pkg/redis/databases.h"
#include "pkg/redis/exec_conditions.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/shard/database.h"

namespace kdb::proxy {
namespace {

constexpr std::string_view kOk = "+OK\r\n";
constexpr size_t kBytesPerWatchedKey = 48;  // beside its name

}  // namespace

bool Transaction::Queues(const redis::Command& command) {
  if (Handles(command)) return command.name == "unwatch";
  return command.name != "quit" && command.name != "reset";
}

bool Transaction::IsExec(const redis::Command& command) { return command.name == "exec"; }

bool Transaction::NeedsShards(const redis::Command& command, routing::NextCommand& next) const {
  if (IsWatch(command)) {
    next.command = &redis::kKdbWatch;
    return !open_;
  }
  next.command = nullptr;
  next.transaction = commands_;
  next.bytes = bytes_;
  return open_ && !failed_ && IsExec(command);
}

std::string_view Transaction::Run(const redis::Command& command) {
  if (command.name == "multi") {
    if (open_) return "-ERR MULTI calls can not be nested\r\n";
    open_ = true;
  } else if (command.name == "discard") {
    if (!open_) return "-ERR DISCARD without MULTI\r\n";
    *this = {};
  } else {  // UNWATCH, outside of MULTI
    *this = {};
  }
  return kOk;
}

void Transaction::Fail() {
  failed_ = true;
  FreeCapacity(commands_);
  watches_ = {};
  bytes_ = 0;
}

bool Transaction::Fits(size_t bytes) {
  if (bytes_ + bytes > kMaxQueuedBytes) return false;
  bytes_ += bytes;
  return true;
}

std::string Transaction::Queue(const redis::Command& command, const resp::Args& args,
                               uint8_t selected) {
  if ((command.flags & redis::kNoMulti) != 0) {
    Fail();
    return "-ERR Command not allowed inside a transaction\r\n";
  }
  if (failed_) return "+QUEUED\r\n";  // EXEC says so
  size_t bytes = 0;
  for (std::string_view arg : args) bytes += arg.size();
  routing::QueuedCommand queued{&command, {}, database_.value_or(selected)};
  if (command.is(redis::kSelects))
    database_ = redis::ParseDatabase(args[1]).value_or(queued.database);
  queued.args.Reserve(args.size(), bytes);
  for (std::string_view arg : args) queued.args.Add(arg);
  // The first commands have a lower price, so that a transaction with few large ones fits.
  constexpr size_t kCheapCommands = 10'000;
  const size_t price = commands_.size() < kCheapCommands ? sizeof(queued) : kBytesPerQueuedCommand;
  if (!Fits(price + queued.args.bytes())) {
    Fail();
    return fmt::format(
        "-ERR the transaction is too large: its commands take more than {} MiB, and EXEC will run "
        "nothing; pass fewer keys or jobs to each call, or use a pipeline without MULTI\r\n",
        kMaxQueuedBytes >> 20);
  }
  commands_.push_back(std::move(queued));
  return "+QUEUED\r\n";
}

std::string Transaction::Watch(std::vector<std::string> keys, uint8_t database,
                               std::string versions, const routing::Router* router) {
  if (versions.starts_with('-')) {
    Fail();
    return versions;
  }
  const std::optional<resp::Reply> reply = resp::ReadReply(versions);
  if (!reply || reply->elements.size() != keys.size()) {
    Fail();
    return "-ERR the shard group did not return the versions of the watched keys\r\n";
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    std::pair key(database, std::move(keys[i]));
    if (watches_.contains(key)) continue;
    if (!Fits(kBytesPerWatchedKey + key.second.size())) {
      Fail();
      return fmt::format("-ERR the watched keys take more than {} MiB; watch fewer keys\r\n",
                         kMaxQueuedBytes >> 20);
    }
    const uint64_t gid =
        router == nullptr ? 0 : router->OwnerOf(shard::SlotOf(key.second, database));
    watches_.emplace(std::move(key),
                     Watched{static_cast<uint64_t>(reply->elements[i].integer), gid});
  }
  return std::string(kOk);
}

absl::StatusOr<std::vector<routing::QueuedCommand>> Transaction::Conditions(const resp::Args& exec,
                                                                            uint8_t selected) {
  std::vector<routing::QueuedCommand> conditions;
  bool fits = true;
  const bool well_formed = redis::ForEachExecCondition(exec, [&](redis::ArgSpan condition) {
    if (!fits) return;
    routing::QueuedCommand queued{&redis::kKdbIf, {}, selected};
    queued.args.Add(redis::kKdbIf.name);
    queued.args.Add(condition[1]);
    queued.args.Add(condition[0]);
    if (condition.size() > 2) queued.args.Add(condition[2]);
    fits = Fits(kBytesPerQueuedCommand + queued.args.bytes());
    conditions.push_back(std::move(queued));
  });
  if (!well_formed) return redis::ClientError(fmt::format("ERR {}", redis::kBadExecCondition));
  if (fits) return conditions;
  return redis::ClientError(
      fmt::format("ERR its commands and conditions take more than {} MiB; send fewer at once",
                  kMaxQueuedBytes >> 20));
}

std::vector<routing::WatchedKey> Transaction::TakeWatches() {
  std::vector<routing::WatchedKey> watches;
  watches.reserve(watches_.size());
  for (const auto& [key, watched] : watches_) {
    watches.push_back({key.second, watched.version, key.first, watched.gid});
  }
  watches_.clear();
  return watches;
}

}  // namespace kdb::proxy
