// One client's commands: starts them in order, keeps the state that they leave, and puts their
// replies in order. Connection has the socket.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/blocking/request.h"
#include "pkg/net/intake.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/proxy/hot_keys/key_probe.h"
#include "pkg/proxy/push/subscriber.h"
#include "pkg/proxy/session/reply_queue.h"
#include "pkg/proxy/session/tracking.h"
#include "pkg/proxy/session/transaction.h"
#include "pkg/resp/request_parser.h"
#include "pkg/routing/router.h"

namespace kdb::proxy {

class Connection;
class Execution;
class IoThread;

// A larger request counts towards max-input-total until it is answered; max-queued bounds the rest.
inline constexpr size_t kLargeRequestBytes = 64 << 10;

// A member of its connection, and used on that one's thread.
class Session {
 public:
  Session(Connection& connection, IoThread& thread, ClientInfo info)
      : connection_(connection),
        thread_(thread),
        info_(std::move(info)),
        tracking_(thread, info_, order_,
                  [this](std::string_view keys) { PushInvalidation(keys); }) {}

  // Starts the command of a request of `bytes`, which was read at `read_at`. False: the connection
  // is in line, and offers the request again in its turn.
  [[nodiscard]] bool Run(const resp::Args& args, size_t bytes, Clock::Duration read_at);
  // The next command for a shard gets this error instead of starting. The caller keeps the text,
  // until it passes an empty one.
  void RefuseNext(std::string_view error) { refusal_ = error; }
  // Answers a request that could not be taken apart. `command` is null if it is not known.
  void RefuseRequest(const redis::Command* command, std::string_view error,
                     Clock::Duration read_at);
  // Starts the command that waited for earlier replies, if they have come. Returns whether it did.
  bool RunWaiting();
  // The client is gone. Its writes go on, and nothing is answered any more.
  void Close();

  // Catches up with changes of its user. Returns false if the user is gone: the connection ends.
  bool FollowUsers();

  ClientInfo& info() { return info_; }
  // It takes another command now.
  bool ready() const;
  // The next command depends on one that is under way.
  bool held() const { return held_; }
  bool blocked() const { return info_.blocked; }
  // A command for pub/sub waits for earlier replies.
  bool subscribing() const { return subscriber_ != nullptr && subscriber_->waits(); }
  // The client is between WATCH or MULTI and EXEC, or its held command may be a WATCH.
  bool in_transaction() const {
    return !transaction_.idle() || (held_ && !blocked() && paused_ == nullptr);
  }
  // It has sent a command for the shards, so its handshake is over.
  bool served() const { return served_; }
  void NoteServed() { served_ = true; }
  // Its ClientInfo is all its state, apart from replies under way. So it may change threads.
  bool movable() const;
  const ReplyQueue& replies() const { return replies_; }
  // Commands since MULTI; -1: no transaction is open.
  int queued() const {
    return transaction_.open() ? static_cast<int>(transaction_.commands()) : -1;
  }
  size_t transaction_bytes() const { return transaction_.bytes(); }
  // Requests that it keeps, and that have not started.
  size_t input_bytes() const { return transaction_.bytes() + request_bytes_; }

  // Queues bytes that are no reply, or cuts the client off if it has left too many unread.
  void Push(std::string_view bytes);
  // Closes the connection soon, as that of a slow reader.
  void CutOff();
  // For a client that another one names with REDIRECT. `keys` is a key list.
  void BecomeRedirectTarget() { info_.redirect_target = true; }
  void PushInvalidation(std::string_view keys);
  // The client that should get this one's invalidations is gone.
  void BreakRedirect(uint64_t target);

 private:
  class Call;
  class PubsubSide;
  using ArgSpan = std::span<const std::string_view>;
  // Takes the encoded reply, on the session's thread and while the session exists.
  using Finish = std::function<void(std::string reply)>;

  void Start(const resp::Args& args);
  // Returns false if the connection has joined a line, or the command was refused or dropped.
  bool TakeTurn(const redis::Command& command, ArgSpan args);
  // Tells the slow log, monitors, hot keys and the client's cache of a command that starts now.
  void Announce(const redis::Command& command, ArgSpan args);
  // Whether the command has to wait for replies to earlier ones before it starts.
  bool MustWait(const redis::Command& command, ArgSpan args) const;
  void RunLocal(const redis::Command& command, const resp::Args& args);
  // Runs a command that the proxy answers, alone or in a transaction. Returns its reply, unless
  // that comes later through FinishLocal.
  std::optional<std::string> Dispatch(const redis::Command& command, ArgSpan args, uint64_t number);
  void FinishLocal(uint64_t number, std::string reply);
  // Ends its subscriptions, its tracking and MONITOR.
  void StopPushes();
  // Runs CLIENT TRACKING.
  void Track(TrackingOptions options, LocalCall::Done done);
  void RunRouted(const redis::Command& command, const resp::Args& args);
  // Answers the client's mistake. Nothing of an open transaction will run.
  void Reject(const redis::Command* command, std::string_view error);
  void Refuse(const redis::Command* command, std::string_view error);
  void RefuseDemoted(const redis::Command& command);
  routing::ClientMode mode() const {
    routing::ClientMode mode{info_.version, info_.database};
    mode.writer = tracking_.writer();
    return mode;
  }

  uint64_t OpenReply(const redis::Command* command);
  void NextReplyMode();
  void Complete(uint64_t number, std::string reply);

  // --- session_blocking.cc
  // Whether it blocks, or pops from keys of several groups.
  bool NeedsWaiters(const redis::Command& command, ArgSpan args) const;
  void Block(const redis::Command& command, ArgSpan args);
  // Returns false if the client has left.
  bool Unblock(uint64_t number, const std::string& reply, Clock::Duration since);

  // --- session_users.cc
  bool restricted() const { return info_.login.account->restrictions != nullptr; }
  // Ends what the client does now and its user may not do, after a login or a change of that user.
  // False if that ends the client.
  bool ReviewPermissions();
  // Whether the user could start the subscriptions, the monitor and the tracking that the client
  // has.
  bool MayKeepPushes() const;
  // Ends the connection. The client gets the replies that are under way, but no more pushes.
  void Expel();
  // Whether the command depends on who the users are. It waits for the first catalog then.
  bool NeedsUsers(const redis::Command& command, ArgSpan args) const;
  void AwaitUsers(const redis::Command& command, ArgSpan args);
  bool UsersMayCome() const;
  // Checks a command, and logs a denial.
  acl::Denial Authorize(const redis::Command& command, ArgSpan args, uint8_t database,
                        acl::CheckBudget& budget, std::string_view context);
  void LogDenial(DenialLog::Event event);
  // These two return the error of a command that a restricted user may not run, or nothing.
  std::string Refusal(const redis::Command& command, ArgSpan args);
  std::string RefusalAtExec(const routing::QueuedCommand& queued);
  // The mode with the user's rules, which the shard group checks a script's commands against.
  routing::ClientMode ScriptMode() const;
  // Logs a denial that a restricted user's script has returned.
  void NoteScriptReply(std::string_view reply);

  // --- session_functions.cc
  void ChangeFunctions(const redis::Command& command, const resp::Args& args);

  // --- session_diagnostics.cc
  // Whether CLIENT PAUSE holds the command back. The connection then gets a Turn after the pause.
  bool Paused(const redis::Command& command);
  // Null: no command is held back any more.
  void SetPaused(const redis::Command* command);
  bool Monitor();
  void StopMonitoring();
  void ShowToMonitors(const redis::Command& command, ArgSpan args);
  void NoteDuration(const ReplyQueue::Slot& slot, Clock::Duration now);

  // --- session_pubsub.cc
  // In RESP2 messages look like replies, so a subscriber may send only a few commands.
  bool OnlySubscribes() const;
  static bool AllowsSubscribers(const redis::Command& command);
  static bool Subscribes(const redis::Command& command);
  void StartPubsub(const redis::Command& command, ArgSpan args, uint64_t number);
  // A subscriber's reply to PING is a message, too.
  std::string Pong(ArgSpan args) const;

  // --- session_transaction.cc
  void RunTransaction(const redis::Command& command, const resp::Args& args);
  void Queue(const redis::Command& command, const resp::Args& args);
  void Watch(const redis::Command& command, const resp::Args& args);
  void Execute(const redis::Command& command, const resp::Args& args);
  // The shard group has run its commands of a transaction. The proxy's follow.
  void RunQueuedHere(const std::shared_ptr<Execution>& execution, std::string reply);
  // Runs one of them, if the user still may. Returns as Dispatch does.
  std::optional<std::string> RunQueued(const routing::QueuedCommand& queued, uint64_t number);
  // Runs them one after the other: each may change the session for the next.
  void RunLocals();

  Connection& connection_;
  IoThread& thread_;
  ClientInfo info_;
  routing::ClientHandle order_;
  Transaction transaction_;
  acl::CheckBudget queued_checks_;  // EXEC checks all queued commands at once, so they share it
  std::shared_ptr<Execution> execution_;    // while the proxy runs its part; shared with RunLocals
  std::unique_ptr<Subscriber> subscriber_;  // from its first command for pub/sub on
  std::vector<std::string> waiting_;        // the arguments of a command that MustWait
  size_t request_bytes_ = 0;                // of the request that starts now, or is in waiting_
  Clock::Duration read_at_{};               // of the same
  // Large requests without a reply, by the numbers of their replies.
  std::vector<std::pair<uint64_t, net::Intake::Charge>> charges_;
  ReplyQueue replies_;
  std::string logged_request_;  // of the command that starts now
  Tracking tracking_;
  KeyProbe key_probe_{info_.id};
  const redis::Command* paused_ = nullptr;               // the command in waiting_, during a pause
  std::shared_ptr<const blocking::Request> blocked_in_;  // shared with the waiters
  std::string blocked_denial_;                           // its reply, if it was ended for that
  std::string_view refusal_;                             // see RefuseNext
  bool awaits_users_ = false;                            // the command in waiting_ does
  bool cut_off_ = false;
  bool held_ = false;
  bool queued_counts_ = false;  // its transaction has a command that uses the counts
  bool served_ = false;
  bool closed_ = false;
};

}  // namespace kdb::proxy
