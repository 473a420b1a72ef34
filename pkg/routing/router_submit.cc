// Makes an op of a client's command or transaction.
#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/routing/ops/footprints.h"
#include "pkg/routing/parts/split_call.h"
#include "pkg/routing/router.h"
#include "pkg/routing/scripts/op_scripts.h"

namespace kdb::routing {
namespace {

// The router treats a transaction as one of these commands.
constexpr redis::Command kReads{
    .name = "multi", .arity = 1, .flags = redis::kReadonly, .route = redis::Route::kSingle};
constexpr redis::Command kWrites{
    .name = "multi", .arity = 1, .flags = redis::kWrite, .route = redis::Route::kSingle};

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

// SCRIPT LOAD and SCRIPT EXISTS. A group may lack a script anyway, and then gets its text later.
bool FillsOrReadsScriptCache(const redis::Command& command) {
  return command.route == redis::Route::kAllGroups && command.is(redis::kAboutScripts) &&
         (command.is(redis::kLoadsScript) || !redis::Writes(command));
}

OpPtr NewOp(const redis::Command& command, std::span<const std::string_view> args, ClientMode mode,
            ClientHandle* client, ReplyDone done) {
  auto op = std::make_unique<ShardOp>();
  op->command = &command;
  op->args.Assign(args);
  op->resp_version = static_cast<uint8_t>(mode.version);
  op->database = mode.database;
  op->writer = mode.writer;
  if (mode.user != nullptr) op->user = *mode.user;
  op->done = std::move(done);
  if (client != nullptr) {
    op->client = client->state();
    op->order = &op->client->order;
  }
  return op;
}

}  // namespace

void Router::Start(OpPtr op, std::string reply) {
  if (reply.empty()) {
    // A transaction that cannot run must not change the texts.
    const bool fails = op->transaction != nullptr && routes_.SpanGroups(op->slots) &&
                       (cross_group_ == nullptr || op->reach == Reach::kOneGroup);
    CompleteFootprint(*op, fails ? nullptr : options_.script_texts);
    op->any_slot |= options_.strict_order && !KDB_MUTANT(strict_order_overlaps);
    op->deletes &= options_.ordered_deletes;
    op->script_id = ScriptIdOf(*op);
    // A group stores no script outside the log, so a read always brings its own.
    if (!op->script_texts.empty() && !op->writes()) AddScriptTexts(*op);
    if (op->slots.empty() && routes_.any_owner()) reply = slots_.OfKeyless(*op);
  }
  live_.Add(*op);
  if (reply.empty()) slots_.tally().CountIfUnordered(*op);
  reply.empty() ? Route(std::move(op)) : live_.Finish(std::move(op), std::move(reply));
}

void Router::Submit(const redis::Command& command, const std::vector<std::string_view>& args,
                    ClientMode mode, ClientHandle& client, ReplyDone done) {
  OpPtr op = NewOp(command, args, mode, &client, std::move(done));
  if (FillsOrReadsScriptCache(command)) op->coverage = Coverage::kLiveGroups;
  std::string reply = slots_.OfCommand(*op, args);
  Start(std::move(op), std::move(reply));
}

void Router::SubmitTransaction(std::vector<QueuedCommand> commands, std::vector<WatchedKey> watches,
                               ClientMode mode, ClientHandle& client, ReplyDone done) {
  OpPtr op = NewOp(AnyWrites(commands) ? kWrites : kReads, {}, mode, &client, std::move(done));
  op->transaction = std::make_unique<Transaction>();
  op->transaction->commands = std::move(commands);
  op->transaction->watches = std::move(watches);
  op->transaction->bytes = Bytes(*op->transaction);
  std::string reply = slots_.OfTransaction(*op);
  Start(std::move(op), std::move(reply));
}

void Router::SubmitToAll(const redis::Command& command, const std::vector<std::string_view>& args,
                         resp::Version version, ClientHandle* client, RepliesDone done,
                         Coverage coverage) {
  OpPtr op = NewOp(command, args, version, client, nullptr);
  op->call = std::make_shared<SplitCall>(command, version, std::move(done));
  op->part = op->call->AddPart({});
  op->coverage = coverage;
  Start(std::move(op), {});
}

void Router::SubmitToGroup(uint64_t gid, const redis::Command& command,
                           const std::vector<std::string_view>& args, ClientHandle& client,
                           ReplyDone done) {
  OpPtr op = NewOp(command, args, resp::Version::kResp2, &client, std::move(done));
  op->target = gid;
  live_.Add(*op);
  Dispatch(std::move(op), gid);
}

void Router::SubmitToLeader(uint64_t gid, const redis::Command& command,
                            const std::vector<std::string_view>& args, ReplyDone done) {
  OpPtr op = NewOp(command, args, resp::Version::kResp2, nullptr, std::move(done));
  op->target = gid;
  live_.Add(*op);
  groups_.Visit(gid);
  Dispatch(std::move(op), gid);
}

}  // namespace kdb::routing
