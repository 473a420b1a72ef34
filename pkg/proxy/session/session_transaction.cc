// MULTI, WATCH, EXEC and their like for a session. Commands of shards go to their group as one
// step; those that the proxy answers itself run when that step is done.
#include <algorithm>
#include <list>
#include <utility>

#include "pkg/proxy/session/read_form.h"
#include "pkg/proxy/session/session_call.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/runs_script.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {
namespace {

// Redis's words, and its rule: the others of pub/sub may be queued.
constexpr char kNoShardChannels[] = "-ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client\r\n";

bool IsLocal(const redis::Command& command) {
  return command.route == redis::Route::kProxy || command.route == redis::Route::kCatalog;
}

}  // namespace

// An EXEC: the replies to its commands, some of which the proxy makes.
struct Session::Execution {
  struct Local {
    routing::QueuedCommand queued;
    size_t place;  // among all
  };

  uint64_t number = 0;
  std::list<Local> locals;  // those without a reply yet
  bool running = false;     // RunLocals is at work
  // Empty if a group runs all commands. Until a local command runs, its place has its refusal: the
  // error of a shard's command that the user may not run, or nothing.
  std::vector<std::string> replies;
  size_t reply_bytes = 0;

  // Returns those that a shard group runs. They stay in their vector, because it may be large.
  std::vector<routing::QueuedCommand> Sort(std::vector<routing::QueuedCommand> commands,
                                           Session& session) {
    size_t routed = 0;
    for (size_t i = 0; i < commands.size(); ++i) {
      const bool local = IsLocal(*commands[i].command);
      std::string refusal =
          !local && session.restricted() ? session.RefusalAtExec(commands[i]) : "";
      if (refusal.empty() && redis::LacksAValue(*commands[i].command, commands[i].args.size())) {
        refusal = redis::ErrorText(redis::WrongArgumentCount(commands[i].command->name));
      }
      if (local || !refusal.empty()) {
        replies.resize(commands.size());
        replies[i] = std::move(refusal);
        locals.push_back({std::move(commands[i]), i});
      } else {
        UseReadForm(commands[i]);
        if (routed != i) commands[routed] = std::move(commands[i]);
        ++routed;
      }
    }
    commands.resize(routed);
    if (!locals.empty()) commands.shrink_to_fit();
    return commands;
  }

  // The shard group's reply, an array, in the places that are not local.
  void Distribute(std::string_view reply) {
    reply_bytes = reply.size();
    reply.remove_prefix(reply.find("\r\n") + 2);
    auto local = locals.begin();
    for (size_t i = 0; i < replies.size(); ++i) {
      if (local != locals.end() && local->place == i) {
        ++local;
        continue;
      }
      const size_t length = resp::ReplyLength(reply).value_or(0);
      replies[i] = reply.substr(0, length);
      reply.remove_prefix(length);
    }
  }

  // Frees each reply as it goes: they may be large.
  std::string Join() {
    std::string joined;
    resp::ReplyWriter writer(resp::Version::kResp2, joined);
    writer.Array(replies.size());
    joined.reserve(joined.size() + reply_bytes);
    for (std::string& reply : replies) writer.Raw(std::exchange(reply, {}));
    return joined;
  }
};

void Session::RunTransaction(const redis::Command& command, const resp::Args& args) {
  if (command.name == "watch") return Watch(command, args);
  if (command.name == "exec") return Execute(command);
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

void Session::Execute(const redis::Command& command) {
  if (!transaction_.open()) return Refuse(&command, "ERR EXEC without MULTI");
  Transaction transaction = std::exchange(transaction_, {});
  request_bytes_ = transaction.bytes();
  if (transaction.failed()) {
    return Refuse(&command, "EXECABORT Transaction discarded because of previous errors.");
  }
  served_ = true;
  auto execution = std::make_shared<Execution>();  // by the callbacks of its commands
  execution->number = OpenReply(&command);
  NextReplyMode();
  std::vector<routing::QueuedCommand> routed = execution->Sort(transaction.TakeCommands(), *this);
  std::vector<routing::WatchedKey> watches = transaction.TakeWatches();
  // Commands that the proxy answers may change the connection, also for commands after EXEC.
  held_ = !execution->locals.empty();
  if (routed.empty() && watches.empty()) return RunQueuedHere(execution, "*0\r\n");
  if (subscriber_ != nullptr) subscriber_->HoldBehind(execution->number);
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
  if (execution->locals.empty()) return Complete(execution->number, std::move(reply));
  // An error, or Null: a watched key has changed. No command runs then.
  const bool ran = reply.starts_with('*') && !reply.starts_with("*-1");
  if (!ran) {
    held_ = false;
    return Complete(execution->number, std::move(reply));
  }
  execution->Distribute(std::exchange(reply, {}));
  execution_ = execution;
  RunLocals();
}

// An earlier command of the transaction may have changed the user.
std::optional<std::string> Session::RunQueued(const routing::QueuedCommand& queued,
                                              std::string refusal, uint64_t number) {
  if (refusal.empty() && !FollowUsers()) refusal = "NOPERM the connection has lost its permissions";
  if (refusal.empty() && restricted()) refusal = RefusalAtExec(queued);
  if (!refusal.empty()) return "-" + refusal + "\r\n";
  if (queued.command->name == "ssubscribe") return kNoShardChannels;
  std::vector<std::string_view> args;
  queued.args.Views(&args);
  return Dispatch(*queued.command, args, number);
}

void Session::RunLocals() {
  const std::shared_ptr<Execution> execution = execution_;
  execution->running = true;
  while (!execution->locals.empty()) {
    // The client would be cut off for this reply anyway, so the rest is not built.
    if (execution->reply_bytes > thread_.limits().max_output_bytes) return CutOff();
    const size_t left = execution->locals.size();
    // The reply may come during the call, and removes the command from the list.
    const Execution::Local local = std::move(execution->locals.front());
    std::optional<std::string> reply = RunQueued(
        local.queued, std::exchange(execution->replies[local.place], {}), execution->number);
    if (reply) OnLocalReply(*std::move(reply));
    if (execution->locals.size() == left) {  // its reply comes later, and goes on here
      execution->running = false;
      return;
    }
  }
  execution_ = nullptr;
  info_.tracking.caching = false;  // a queued CLIENT CACHING ends with its transaction
  held_ = false;
  Complete(execution->number, execution->Join());
}

void Session::OnLocalReply(std::string reply) {
  Execution& execution = *execution_;
  execution.reply_bytes += reply.size();
  execution.replies[execution.locals.front().place] = std::move(reply);
  execution.locals.pop_front();
  if (!execution.running) RunLocals();
}

void Session::FinishLocal(uint64_t number, std::string reply) {
  const bool queued = execution_ != nullptr && execution_->number == number;
  queued ? OnLocalReply(std::move(reply)) : Complete(number, std::move(reply));
}

}  // namespace kdb::proxy
