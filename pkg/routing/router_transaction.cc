// Transactions: several commands as one op of one group.
#include <algorithm>
#include <utility>

#include "pkg/routing/router.h"
#include "pkg/shard/database.h"
#include "pkg/wire/limits.h"

namespace kdb::routing {
namespace {

// What an op of several commands is to the router.
constexpr redis::Command kReads{.name = "multi",
                                .arity = 1,
                                .flags = redis::kReadonly,
                                .route = redis::Route::kSingle,
                                .level = 1};
constexpr redis::Command kWrites{.name = "multi",
                                 .arity = 1,
                                 .flags = redis::kWrite,
                                 .route = redis::Route::kSingle,
                                 .level = 1};

bool AnyWrites(const std::vector<QueuedCommand>& commands) {
  return std::any_of(commands.begin(), commands.end(),
                     [](const QueuedCommand& queued) { return redis::Writes(*queued.command); });
}

// At least as much as they take in a batch.
size_t Bytes(const Transaction& transaction) {
  constexpr size_t kCount = 5;     // of a command's arguments, and its database
  constexpr size_t kVersion = 15;  // of a key, its length and its database
  size_t bytes = 0;
  for (const QueuedCommand& queued : transaction.commands) bytes += queued.args.bytes() + kCount;
  for (const WatchedKey& watched : transaction.watches) bytes += watched.key.size() + kVersion;
  return bytes;
}

}  // namespace

void Router::SubmitTransaction(std::vector<QueuedCommand> commands, std::vector<WatchedKey> watches,
                               ClientMode mode, ClientOrder& client, ReplyDone done) {
  OpPtr op = NewOp(AnyWrites(commands) ? kWrites : kReads, mode, client.state());
  op->done = std::move(done);
  op->transaction = std::make_unique<Transaction>();
  op->transaction->commands = std::move(commands);
  op->transaction->watches = std::move(watches);
  op->transaction->bytes = Bytes(*op->transaction);
  std::string reply = PlaceTransaction(*op);
  Start(std::move(op), std::move(reply));
}

std::string Router::PlaceTransaction(ShardOp& op) {
  const Transaction& transaction = *op.transaction;
  if (transaction.commands.empty() && transaction.watches.empty()) return "*0\r\n";
  if (transaction.bytes > wire::kMaxRequestBytes) {
    return LongTransactionReply(transaction.bytes, wire::kMaxRequestBytes);
  }
  bool all_keys = false;
  std::vector<std::string_view> args;
  std::string_view first_key, last_key;  // examples
  std::string_view needs_one_group;      // a command that no round can run
  for (const QueuedCommand& queued : transaction.commands) {
    if (queued.command->is(redis::kAnyGroup)) continue;
    queued.args.Views(&args);
    std::string error = Place(*queued.command, args, queued.database, op);
    if (!error.empty()) return error;
    all_keys |= redis::WholeDatabases(*queued.command, args, queued.database)[0];
    all_keys |= queued.command->is(redis::kChangesFunctions);  // other groups would lack the change
    if (queued.command->is(redis::kChangesFunctions) ||
        redis::WholeDatabases(*queued.command, args, queued.database).any()) {
      needs_one_group = queued.command->name;
    }
    if (!positions_.empty()) {
      last_key = args[static_cast<size_t>(positions_.back())];
      if (first_key.empty()) first_key = args[static_cast<size_t>(positions_.front())];
    }
  }
  for (const WatchedKey& watched : transaction.watches) {
    op.AddSlot(shard::SlotOf(watched.key, watched.database));
  }
  // What looks at all keys is one step only where one group has all of them.
  for (shard::Slot slot = 0; all_keys && slot < shard::kSlots; ++slot) op.AddSlot(slot);
  if (op.slots.empty()) op.AddSlot(shard::SlotOfDatabase(op.database));
  cross_slots_.CountCommand();
  if (op.slots.size() > 1 && !needs_one_group.empty()) {
    metrics_.cross_slot_atomic.Increment();
    cross_slots_.CountOneGroup(needs_one_group, /*in_transaction=*/true);
  } else if (op.slots.size() > 1) {
    CountCrossSlot("exec", /*atomic=*/true, first_key, last_key);
  }
  return {};
}

}  // namespace kdb::routing
