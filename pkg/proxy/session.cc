// How a connection runs a command: here, or at the shards.
#include <fmt/format.h>

#include <utility>

#include "pkg/proxy/connection_call.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/redis/ascii.h"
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

std::string ErrorReply(std::string_view text) {
  std::string out;
  resp::ReplyWriter(resp::Version::kResp2, out).Error(text);
  return out;
}

}  // namespace

void Connection::Run(const resp::Args& args) {
  const redis::Command* command = nullptr;
  absl::Status status = redis::Resolve(args, &command);
  if (!status.ok()) {
    if (IsHttp(args[0])) return EndUnanswered();
    return Reject(command, std::string_view(status.message().data(), status.message().size()));
  }
  info_.last_command = command->name;
  info_.last_command_at = read_at_;
  if (!info_.authenticated && (command->flags & redis::kNoAuth) == 0) {
    return Reject(command, kNoAuth);
  }
  if (transaction_.open() && Transaction::Queues(*command)) {
    queued_counts_ |= UsesCounts(*command);
    return Queue(*command, args);
  }
  if (RunPubsub(*command, args)) return;
  if (MustWait(*command)) {
    held_ = true;
    return waiting_.assign(args.begin(), args.end());
  }
  if (Transaction::Handles(*command)) {
    RunTransaction(*command, args);
    queued_counts_ &= transaction_.open();
    return;
  }
  bool local = command->route == redis::Route::kProxy || command->route == redis::Route::kCatalog;
  local ? RunLocal(*command, args) : RunRouted(*command, args);
}

bool Connection::MustWait(const redis::Command& command) const {
  if (command.route == redis::Route::kProxy && UsesCounts(command)) return !replies_.empty();
  if (queued_counts_ && command.name == "exec") return !replies_.empty();
  // A message from a script or a transaction must not overtake an earlier one.
  return subscriber_ != nullptr && subscriber_->publishing() &&
         (redis::RunsScript(command) || command.name == "exec");
}

void Connection::RunWaiting() {
  if (!replies_.empty()) return;
  held_ = false;
  const std::vector<std::string> args = std::exchange(waiting_, {});
  Run(resp::Args(args.begin(), args.end()));
  if (!closed_) CountInput(/*took_request=*/true);
}

void Connection::Reject(const redis::Command* command, std::string_view error) {
  if (command == nullptr || command->name != "exec") {
    transaction_.Fail();
    return Refuse(command, error);
  }
  transaction_ = {};
  if (error.starts_with("ERR ")) error.remove_prefix(4);
  Refuse(command, fmt::format("EXECABORT Transaction discarded because of: {}", error));
}

void Connection::Refuse(const redis::Command* command, std::string_view error) {
  uint64_t number = OpenReply(command);
  NextReplyMode();
  Complete(number, ErrorReply(error));
}

uint64_t Connection::OpenReply(const redis::Command* command) {
  const uint64_t number =
      replies_.Open(read_at_, thread_.stats().IndexOf(command), info_.reply_mode != ReplyMode::kOn);
  if (const size_t bytes = std::exchange(request_bytes_, 0); bytes > kLargeRequestBytes) {
    charges_.emplace_back(number, net::Intake::Charge(thread_.input(), bytes));
  }
  return number;
}

void Connection::NextReplyMode() {
  if (info_.reply_mode == ReplyMode::kSkip) {
    info_.reply_mode = ReplyMode::kOn;
  } else if (info_.reply_mode == ReplyMode::kSkipNext) {
    info_.reply_mode = ReplyMode::kSkip;
  }
}

void Connection::RunLocal(const redis::Command& command, const resp::Args& args) {
  LocalHandler handler = thread_.LocalHandlerOf(command);
  if (handler == nullptr) return Refuse(&command, "ERR the proxy does not run this command yet");
  if (command.name == "reset") transaction_ = {};
  uint64_t number = OpenReply(&command);
  info();  // for commands that describe this connection
  const bool alone = UsesCounts(command);
  Call call(*this, command, args, [this, number, alone](std::string reply) {
    if (alone) held_ = false;
    Complete(number, std::move(reply));
  });
  handler(call);
  held_ = alone && call.later();
  // CLIENT REPLY counts for its own reply.
  replies_.SetSilent(number, info_.reply_mode != ReplyMode::kOn);
  NextReplyMode();
  if (!call.later()) Complete(number, call.TakeReply());
}

void Connection::RunRouted(const redis::Command& command, const resp::Args& args) {
  served_ = true;
  uint64_t number = OpenReply(&command);
  NextReplyMode();
  // Not called once the router was told to forget order_.
  thread_.router().Submit(command, args, info_.version, order_, [this, number](std::string reply) {
    Complete(number, std::move(reply));
  });
}

void Connection::FailProtocol(const std::string& error) {
  uint64_t number = OpenReply(nullptr);
  ended_ = true;
  end_reason_ = CloseReason::kProtocolError;
  Complete(number, ErrorReply(error));
}

void Connection::EndUnanswered() {
  ended_ = true;
  end_reason_ = CloseReason::kProtocolError;
  thread_.MarkDirty(*this);
}

}  // namespace kdb::proxy
