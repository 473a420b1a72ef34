// MULTI, WATCH, EXEC and their like for a session. Commands of shards go to their group as one
// step; those that the proxy answers itself run when that step is done.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/proxy/session/execution.h"
#include "pkg/proxy/session/session_call.h"
#include "pkg/redis/runs_script.h"
#include "pkg/redis/table/internal_commands.h"

namespace kdb::proxy {
namespace {

// Redis's words, and its rule: the others of pub/sub may be queued.
constexpr char kNoShardChannels[] = "-ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client\r\n";
// This many different keys never fit into kMaxQueuedBytes. Asking for their versions first would
// take several times that memory.
constexpr size_t kMostKeysOfWatch = 1'000'000;

}  // namespace

void Session::RunTransaction(const redis::Command& command, const resp::Args& args) {
  if (command.name == "watch") return Watch(command, args);
  if (command.name == "exec") return Execute(command, args);
  const uint64_t number = OpenReply(&command);
  NextReplyMode();
  Complete(number, std::string(transaction_.Run(command)));
}

void Session::Queue(const redis::Command& command, const resp::Args& args) {
  const uint64_t number = OpenReply(nullptr);
  NextReplyMode();
  Complete(number, transaction_.Queue(command, args, info_.database));
}

// The next command waits for the versions: it may be what they are to be compared with.
void Session::Watch(const redis::Command& command, const resp::Args& args) {
  if (transaction_.open()) return Refuse(&command, "ERR WATCH inside MULTI is not allowed");
  if (args.size() - 1 > kMostKeysOfWatch) {
    return Refuse(&command, fmt::format("ERR one WATCH can name at most {} keys; watch fewer keys",
                                        kMostKeysOfWatch));
  }
  served_ = true;
  const uint64_t number = OpenReply(&command);
  NextReplyMode();
  resp::Args question = args;
  question.front() = redis::kKdbWatch.name;
  held_ = true;
  thread_.router().Submit(
      redis::kKdbWatch, question, {resp::Version::kResp2, info_.database}, order_,
      [this, number,
       keys = std::vector<std::string>(args.begin() + 1, args.end())](std::string versions) {
        held_ = false;
        Complete(number,
                 transaction_.Watch(keys, info_.database, std::move(versions), &thread_.router()));
      });
}

// Start has authorized the keys of the conditions.
void Session::Execute(const redis::Command& command, const resp::Args& args) {
  if (!transaction_.open()) return Refuse(&command, "ERR EXEC without MULTI");
  Transaction transaction = std::exchange(transaction_, {});
  if (transaction.failed()) {
    return Refuse(&command, "EXECABORT Transaction discarded because of previous errors.");
  }
  auto conditions = transaction.Conditions(args, info_.database);
  if (!conditions.ok()) return Reject(&command, redis::ErrorText(conditions.status()));
  request_bytes_ = transaction.bytes();
  served_ = true;
  // Shared with the callbacks of its commands.
  auto execution = std::make_shared<Execution>(OpenReply(&command));
  NextReplyMode();
  std::vector<routing::QueuedCommand> routed =
      execution->Sort(transaction.TakeCommands(), [this](const routing::QueuedCommand& queued) {
        return restricted() ? RefusalAtExec(queued) : std::string();
      });
  execution->PutFirst(*std::move(conditions), routed);
  std::vector<routing::WatchedKey> watches = transaction.TakeWatches();
  // Commands that the proxy answers may change the connection, also for commands after EXEC.
  held_ = execution->has_locals();
  if (routed.empty() && watches.empty()) return RunQueuedHere(execution, "*0\r\n");
  if (subscriber_ != nullptr) subscriber_->HoldBehind(execution->number());
  auto is_script = [](const routing::QueuedCommand& c) { return redis::IsEval(*c.command); };
  const bool checks_scripts = restricted() && std::ranges::any_of(routed, is_script);
  thread_.router().SubmitTransaction(std::move(routed), std::move(watches),
                                     checks_scripts ? ScriptMode() : mode(), order_,
                                     [this, execution, checks_scripts](std::string reply) {
                                       if (checks_scripts) NoteScriptReply(reply);
                                       RunQueuedHere(execution, std::move(reply));
                                     });
}

void Session::RunQueuedHere(const std::shared_ptr<Execution>& execution, std::string reply) {
  execution->RemoveConditionReplies(reply);
  if (!execution->has_locals()) return Complete(execution->number(), std::move(reply));
  if (!Execution::Ran(reply)) {
    held_ = false;
    return Complete(execution->number(), std::move(reply));
  }
  execution->Distribute(std::exchange(reply, {}));
  execution_ = execution;
  RunLocals();
}

// An earlier command of the transaction may have changed the user.
std::optional<std::string> Session::RunQueued(const routing::QueuedCommand& queued,
                                              uint64_t number) {
  if (!FollowUsers()) return "-NOPERM the connection has lost its permissions\r\n";
  const std::string refusal = restricted() ? RefusalAtExec(queued) : "";
  if (!refusal.empty()) return "-" + refusal + "\r\n";
  if (queued.command->name == "ssubscribe") return kNoShardChannels;
  std::vector<std::string_view> args;
  queued.args.Views(&args);
  return Dispatch(*queued.command, args, number);
}

void Session::RunLocals() {
  const std::shared_ptr<Execution> execution = execution_;
  const Execution::Progress progress = execution->RunLocals(
      thread_.limits().max_output_bytes,
      [&](const routing::QueuedCommand& queued) { return RunQueued(queued, execution->number()); });
  if (progress == Execution::Progress::kWaiting) return;
  if (progress == Execution::Progress::kTooLarge) return CutOff();
  execution_ = nullptr;
  info_.tracking.caching = false;  // a queued CLIENT CACHING ends with its transaction
  held_ = false;
  Complete(execution->number(), execution->Join());
}

void Session::FinishLocal(uint64_t number, std::string reply) {
  const bool queued = execution_ != nullptr && execution_->number() == number;
  if (!queued) return Complete(number, std::move(reply));
  if (execution_->AddLocalReply(std::move(reply))) RunLocals();
}

}  // namespace kdb::proxy
