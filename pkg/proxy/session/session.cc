#include "pkg/proxy/session/session.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/proxy/demotion.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/proxy/scan_call.h"
#include "pkg/proxy/session/read_form.h"
#include "pkg/proxy/session/session_call.h"
#include "pkg/redis/ascii.h"
#include "pkg/redis/exec_conditions.h"
#include "pkg/redis/ping.h"
#include "pkg/redis/runs_script.h"

namespace kdb::proxy {
namespace {

constexpr std::string_view kNoAuth = "NOAUTH Authentication required.";

// A web page can make a browser post to us; what it puts into the body must not run as commands.
bool IsHttp(std::string_view name) {
  return redis::EqualsIgnoreCase(name, "post") || redis::EqualsIgnoreCase(name, "host:");
}

// These commands run alone, so that they see the counts of exactly the commands before them.
bool UsesCounts(const redis::Command& command) { return command.is(redis::kUsesCounts); }

// The client's next command waits for the reply to these.
bool RunsAlone(const redis::Command& command) {
  return UsesCounts(command) || (command.flags & redis::kAdmin) != 0;
}

bool RunsInProxy(const redis::Command& command) {
  return command.route == redis::Route::kProxy || command.route == redis::Route::kCatalog ||
         (command.flags & redis::kPubSub) != 0;
}

// Whether EXEC judges the arguments that redis::Resolve has refused.
bool IsJudgedByExec(const redis::Command* command, const resp::Args& args,
                    const Transaction& transaction) {
  if (command == nullptr) return false;
  return Transaction::IsExec(*command) ||
         (transaction.open() && redis::ArityMatches(*command, args.size()) &&
          redis::LacksAValue(*command, args.size()));
}

bool IsTimeoutOrUnknown(std::string_view reply) {
  return reply.starts_with("-TIMEOUT ") || reply.starts_with("-UNKNOWN ");
}

}  // namespace

bool Session::Run(const resp::Args& args, size_t bytes, Clock::Duration read_at) {
  request_bytes_ = bytes;
  read_at_ = read_at;
  Start(args);
  if (!connection_.in_line()) return true;
  request_bytes_ = 0;
  return false;
}

void Session::RefuseRequest(const redis::Command* command, std::string_view error,
                            Clock::Duration read_at) {
  read_at_ = read_at;
  Reject(command, error);
}

bool Session::ready() const {
  return !held_ && replies_.pending() < thread_.limits().max_pending && !subscribing();
}

// A command that was answered as given up may still be on its way, and keeps its place.
bool Session::movable() const {
  return subscriber_ == nullptr && !tracking_.active() && !info_.redirect_target &&
         !info_.monitor && transaction_.idle() && !held_ && (!replies_.empty() || order_.idle());
}

void Session::Close() {
  if (closed_) return;
  closed_ = true;
  charges_.clear();
  SetPaused(nullptr);
  thread_.router().Forget(order_);
  if (subscriber_ != nullptr) subscriber_->Close();
  info_.subscriptions = {};
  tracking_.Close();
  StopMonitoring();
  if (!info_.blocked) return;
  thread_.WithWaiters([id = info_.id](blocking::Waiters& waiters) { waiters.Cancel(id); });
}

void Session::Start(const resp::Args& args) {
  const redis::Command* command = nullptr;
  absl::Status status = redis::Resolve(args, &command);
  if (!status.ok() && !IsJudgedByExec(command, args, transaction_)) {
    if (IsHttp(args[0])) return connection_.End(CloseReason::kProtocolError);
    return Reject(command, std::string_view(status.message().data(), status.message().size()));
  }
  info_.last_command = command->name;
  info_.last_command_at = read_at_;
  if (info_.login.generation != thread_.context().users.generation() && !FollowUsers()) return;
  if (!info_.admitted && info_.login.generation != 0) {
    if (thread_.protected_mode().Refuses(info_.address)) {
      Refuse(command, ProtectedMode::kRefusal);
      return connection_.End(CloseReason::kKilled);
    }
    info_.admitted = info_.authenticated;
  }
  // As in Redis, a client that has not logged in is served only while "default" is open.
  if (!info_.authenticated && (command->flags & redis::kNoAuth) == 0 &&
      !thread_.context().users.IsOpen(*info_.login.account)) {
    return Reject(command, kNoAuth);
  }
  if (restricted()) {
    const std::string error = Refusal(redis::RowWithConditions(*command, args), args);
    if (!error.empty()) return Reject(command, error);
  }
  if (!thread_.refusal().empty() && IsRefusedWhileDemoted(*command)) {
    return RefuseDemoted(*command);
  }
  if (transaction_.open() && Transaction::Queues(*command)) {
    queued_counts_ |= UsesCounts(*command);
    return Queue(*command, args);
  }
  if (info_.login.generation == 0 && NeedsUsers(*command, args)) return AwaitUsers(*command, args);
  if (OnlySubscribes() && !AllowsSubscribers(*command)) {
    return Refuse(command,
                  fmt::format("ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE "
                              "/ PING / QUIT / RESET are allowed in this context",
                              command->name));
  }
  if (Paused(*command)) SetPaused(command);
  if (paused_ != nullptr || MustWait(*command, args)) {
    held_ = true;
    return waiting_.assign(args.begin(), args.end());
  }
  if (thread_.router().lines().admits_all() && !connection_.hung_up()) {
    connection_.NoteStarted(request_bytes_);
  } else if (!TakeTurn(*command, args)) {
    return;
  }
  Announce(*command, args);
  if (Transaction::Handles(*command)) {
    RunTransaction(*command, args);
    queued_counts_ &= transaction_.open();
    return;
  }
  if (NeedsWaiters(*command, args)) return Block(*command, args);
  if (command->is(redis::kChangesFunctions)) return ChangeFunctions(*command, args);
  RunsInProxy(*command) ? RunLocal(*command, args) : RunRouted(*command, args);
}

bool Session::TakeTurn(const redis::Command& command, ArgSpan args) {
  routing::NextCommand next{&command, args, info_.database, {}, request_bytes_, !replies_.empty()};
  if (Transaction::Handles(command)) {
    if (!transaction_.NeedsShards(command, next)) return true;
  } else if (RunsInProxy(command)) {
    return true;
  } else if (NeedsWaiters(command, args)) {
    // A pop joins no line, because it has its own timeout. It takes nothing for a client that left.
    if (connection_.hung_up()) connection_.End(CloseReason::kClient);
    return !connection_.hung_up();
  } else if (connection_.unreachable() && (command.flags & redis::kReadonly) != 0 &&
             refusal_.empty()) {
    request_bytes_ = 0;
    return false;  // nobody would get the reply of this read
  }
  if (refusal_.empty()) {
    if (thread_.router().lines().Admit(connection_, next)) return true;
    thread_.WatchForHangUp(connection_);
    return false;
  }
  if (transaction_.open()) transaction_ = {};
  queued_counts_ = false;
  Refuse(&command, std::exchange(refusal_, {}));
  if (connection_.hung_up()) connection_.End(CloseReason::kClient);
  return false;
}

void Session::Announce(const redis::Command& command, ArgSpan args) {
  const ProxyInfo& proxy = thread_.context().info;
  if (proxy.slow_log.enabled()) PackRequest(command, args, logged_request_);
  if (thread_.monitors().wanted()) ShowToMonitors(command, args);
  key_probe_.OnCommand({redis::RowWithConditions(command, args), args, info_.database, transaction_,
                        request_bytes_, replies_.next()},
                       proxy.key_rates, proxy.key_profile);
  tracking_.OnCommand(command, args, replies_.next(), transaction_);
}

bool Session::MustWait(const redis::Command& command, ArgSpan args) const {
  if (NeedsWaiters(command, args)) return !replies_.empty();           // they use another router
  if (command.is(redis::kChangesFunctions)) return !replies_.empty();  // FCALLs may be at any group
  if (command.route == redis::Route::kProxy && UsesCounts(command)) return !replies_.empty();
  if (queued_counts_ && Transaction::IsExec(command)) return !replies_.empty();
  // A message from a script or a transaction must not overtake an earlier one.
  if (subscriber_ == nullptr || !subscriber_->publishing()) return false;
  if (thread_.router().options().strict_order) return (command.flags & redis::kPubSub) == 0;
  return redis::RunsScript(command) || Transaction::IsExec(command);
}

bool Session::RunWaiting() {
  if (waiting_.empty() || !replies_.empty()) return false;
  if (awaits_users_ && UsersMayCome()) return false;
  awaits_users_ = false;
  if (paused_ != nullptr) {
    if (Paused(*paused_)) return false;
    SetPaused(nullptr);
    read_at_ = thread_.clock().Monotonic();  // a pause does not count as latency
  }
  held_ = false;
  std::vector<std::string> args = std::exchange(waiting_, {});
  Start(resp::Args(args.begin(), args.end()));
  if (!connection_.in_line()) return true;
  held_ = true;
  waiting_ = std::move(args);
  return false;
}

void Session::Reject(const redis::Command* command, std::string_view error) {
  if (command == nullptr || !Transaction::IsExec(*command)) {
    if (transaction_.open()) transaction_.Fail();
    return Refuse(command, error);
  }
  transaction_ = {};
  if (error.starts_with("ERR ")) error.remove_prefix(4);
  Refuse(command, fmt::format("EXECABORT Transaction discarded because of: {}", error));
}

void Session::Refuse(const redis::Command* command, std::string_view error) {
  if (!transaction_.open()) {
    info_.tracking.caching = false;
    if (command != nullptr && Transaction::IsWatch(*command)) transaction_.Fail();
  }
  uint64_t number = OpenReply(command);
  NextReplyMode();
  Complete(number, resp::ErrorReply(error));
}

// EXEC gets this error instead of EXECABORT, because clients reconnect on its code.
void Session::RefuseDemoted(const redis::Command& command) {
  const std::string_view reply = thread_.refusal();
  const std::string_view text = reply.substr(1, reply.size() - 3);
  if (!Transaction::IsExec(command)) return Reject(&command, text);
  transaction_ = {};
  queued_counts_ = false;
  Refuse(&command, text);
}

uint64_t Session::OpenReply(const redis::Command* command) {
  const uint64_t number =
      replies_.Open(read_at_, thread_.stats().IndexOf(command), info_.reply_mode != ReplyMode::kOn);
  replies_.SwapRequest(number, logged_request_);
  if (const size_t bytes = std::exchange(request_bytes_, 0); bytes > kLargeRequestBytes) {
    charges_.emplace_back(number, net::Intake::Charge(thread_.input(), bytes));
  }
  return number;
}

void Session::NextReplyMode() {
  if (info_.reply_mode == ReplyMode::kSkip) {
    info_.reply_mode = ReplyMode::kOn;
  } else if (info_.reply_mode == ReplyMode::kSkipNext) {
    info_.reply_mode = ReplyMode::kSkip;
  }
}

void Session::RunLocal(const redis::Command& command, const resp::Args& args) {
  const uint64_t number = OpenReply(&command);
  // Confirmations are messages: CLIENT REPLY does not silence them.
  if (Subscribes(command)) replies_.SetSilent(number, false);
  std::optional<std::string> reply = Dispatch(command, args, number);
  if (!reply && RunsAlone(command)) held_ = true;
  // CLIENT REPLY counts for its own reply.
  if (reply) replies_.SetSilent(number, info_.reply_mode != ReplyMode::kOn);
  NextReplyMode();
  if (reply) Complete(number, *std::move(reply));
}

std::optional<std::string> Session::Dispatch(const redis::Command& command, ArgSpan args,
                                             uint64_t number) {
  if ((command.flags & redis::kPubSub) != 0) {
    // Its transaction may have begun to run before the demotion.
    if (!thread_.refusal().empty()) return std::string(thread_.refusal());
    StartPubsub(command, args, number);
    return std::nullopt;
  }
  if (redis::IsPing(command) && OnlySubscribes() && args.size() <= 2) return Pong(args);
  if (command.name == "reset") {
    transaction_ = {};
    StopPushes();
  }
  const LocalHandler handler = FindLocalHandler(command.name);
  if (handler == nullptr) return resp::ErrorReply("ERR the proxy does not run this command here");
  connection_.info();  // for commands that describe this connection
  const bool alone = RunsAlone(command) && execution_ == nullptr;
  Call call(*this, command, args, [this, number, alone, &command](std::string reply) {
    if (alone) held_ = false;
    if (command.is(redis::kTracksKeys)) ReviewPermissions();  // the user may have changed meanwhile
    FinishLocal(number, std::move(reply));
  });
  const Account* const account = info_.login.account.get();
  handler(call);
  if (info_.login.account.get() != account) ReviewPermissions();
  return call.later() ? std::nullopt : std::optional(call.TakeReply());
}

void Session::StopPushes() {
  if (subscriber_ != nullptr) subscriber_->Clear();
  info_.subscriptions = {};
  tracking_.Stop();
  StopMonitoring();
}

void Session::Track(TrackingOptions options, LocalCall::Done done) {
  if (!options.on) {
    tracking_.Stop();
    return done("+OK\r\n");
  }
  held_ = true;  // later reads must wait until the leaders send changes
  auto started = [this, done = std::move(done)](std::string_view error) mutable {
    held_ = execution_ != nullptr;
    if (!error.empty()) return done(std::string(error));
    // The shard group has already run the reads of this transaction, and they were not tracked.
    if (execution_ != nullptr) tracking_.InvalidateAllAfter(replies_.next() - 1);
    done("+OK\r\n");
  };
  tracking_.Start(std::move(options), connection_.weak_from_this(), std::move(started));
}

void Session::RunRouted(const redis::Command& command, const resp::Args& args) {
  served_ = true;
  uint64_t number = OpenReply(&command);
  NextReplyMode();
  if (subscriber_ != nullptr && redis::RunsScript(command)) subscriber_->HoldBehind(number);
  // No callback is called once the router was told to forget order_.
  if (const redis::Command& read = RowToRun(command, args); &read != &command) {
    resp::Args renamed = args;
    renamed.front() = read.name;
    return thread_.router().Submit(read, renamed, mode(), order_,
                                   [this, number, &command](std::string reply) {
                                     RestoreName(command, reply);
                                     Complete(number, std::move(reply));
                                   });
  }
  if (redis::IsEval(command) && restricted()) {
    return thread_.router().Submit(command, args, ScriptMode(), order_,
                                   [this, number](std::string reply) {
                                     NoteScriptReply(reply);
                                     Complete(number, std::move(reply));
                                   });
  }
  auto done = [this, number](std::string reply) { Complete(number, std::move(reply)); };
  if (command.route == redis::Route::kScan) {
    auto is_newest = [this, number] { return replies_.next() == number + 1; };
    return SubmitScan(thread_.router(), command, args, mode(), order_, is_newest, done);
  }
  thread_.router().Submit(command, args, mode(), order_, done);
}

void Session::Complete(uint64_t number, std::string reply) {
  if (closed_) return;
  const ReplyQueue::Slot& slot = replies_.slot(number);
  const Clock::Duration now = thread_.clock().Monotonic();
  thread_.stats().Note(slot.command, slot.began, now, reply);
  NoteDuration(slot, now);
  if (thread_.cut_off() && IsTimeoutOrUnknown(reply) && !connection_.ended()) {
    waiting_.clear();
    connection_.End(CloseReason::kCutOff);  // the client reconnects to a proxy that is ready
  }
  if (key_probe_.waits()) {
    key_probe_.OnReply(number, reply.size(), slot.began, now, thread_.context().info.key_profile);
  }
  tracking_.OnReply(number, reply);
  if (!slot.silent) thread_.stats().NoteOutput(static_cast<int64_t>(reply.size()));
  replies_.Complete(number, std::move(reply), [this](std::string&& out) {
    connection_.Send(std::move(out));
    // Pushes that waited for this reply go before the next one.
    tracking_.OnSent(replies_.first());
    if (subscriber_ != nullptr) subscriber_->OnSent();
  });
  std::erase_if(charges_, [number](const auto& charge) { return charge.first == number; });
  tracking_.OnSent(replies_.first());
  connection_.OnReply();
  if (subscriber_ != nullptr) subscriber_->OnReply();
}

}  // namespace kdb::proxy
