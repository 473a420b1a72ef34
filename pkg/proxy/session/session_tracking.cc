// Turns CLIENT TRACKING on and off for a session, and sends its invalidations.
#include <algorithm>
#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/proxy/push/redirects.h"
#include "pkg/proxy/session/read_form.h"

namespace kdb::proxy {
namespace {

constexpr char kTrackingNeedsUpgrade[] =
    "-ERR CLIENT TRACKING is not available until all kv servers run a release that has it\r\n";

}  // namespace

// A CLIENT TRACKING ON that is under way.
struct Session::TrackingRequest {
  TrackingOptions options;
  LocalCall::Done done;
};

void Session::Track(TrackingOptions options, LocalCall::Done done) {
  if (!options.on) {
    StopTracking();
    return done("+OK\r\n");
  }
  held_ = true;  // later reads must wait until the leaders send changes
  tracking_request_ =
      std::make_shared<TrackingRequest>(TrackingRequest{std::move(options), std::move(done)});
  if (thread_.tracking_check().passed()) return CheckRedirect();
  thread_.tracking_check().Check(thread_.clock().Monotonic(),
                                 [next = NextTrackingStep(&Session::CheckRedirect)](bool ok) {
                                   next(ok ? "" : kTrackingNeedsUpgrade);
                                 });
}

std::function<void(std::string)> Session::NextTrackingStep(void (Session::*step)()) {
  return [weak = connection_.weak_from_this(), &executor = thread_.executor(),
          step](std::string error) {
    executor.Post([weak, step, error = std::move(error)] {
      const std::shared_ptr<Connection> connection = weak.lock();
      if (connection == nullptr || connection->session().closed_) return;
      Session& session = connection->session();
      error.empty() ? (session.*step)() : session.AnswerTracking(error);
    });
  };
}

void Session::CheckRedirect() {
  const uint64_t target = tracking_request_->options.redirect;
  if (target == 0) return JoinTracker();
  thread_.redirects().Check(info_.id, target, NextTrackingStep(&Session::JoinTracker));
}

void Session::JoinTracker() {
  if (cache_ != nullptr) return EnableTracking();
  cache_ = std::make_unique<ClientCache>(
      thread_.tracker(), info_.tracking, [this](std::string_view keys) { SendInvalidation(keys); },
      [this](bool ok) { ok ? EnableTracking() : AnswerTracking(kTrackingNeedsUpgrade); });
}

void Session::EnableTracking() {
  if (!thread_.tracking_check().passed()) return AnswerTracking(kTrackingNeedsUpgrade);
  info_.tracking = std::move(tracking_request_->options);
  cache_->AddPrefixes();
  order_.ReportScriptKeys([this](const redis::ScriptKeys& keys) { cache_->OnScriptKeys(keys); });
  // The shard group has already run the reads of this transaction, and they were not tracked.
  if (execution_ != nullptr) cache_->InvalidateAllAfter(replies_.next() - 1);
  AnswerTracking("+OK\r\n");
}

void Session::AnswerTracking(const std::string& reply) {
  if (!info_.tracking.on) cache_ = nullptr;
  held_ = execution_ != nullptr;
  std::exchange(tracking_request_, nullptr)->done(reply);
}

void Session::StopTracking() {
  if (cache_ != nullptr) order_.ReportScriptKeys(nullptr);
  cache_ = nullptr;
  info_.tracking = {};
}

// As in Redis, CLIENT CACHING covers the next command other than CLIENT, or a whole transaction.
void Session::TrackCommand(const redis::Command& command, ArgSpan args) {
  TrackingOptions& tracking = info_.tracking;
  const uint64_t number = replies_.next();
  if (command.name == "exec") {
    const std::span<const routing::QueuedCommand> all = transaction_.queued();
    // A queued CLIENT CACHING runs after the reads. Tracking too many keys does no harm.
    auto opts = [](const routing::QueuedCommand& c) { return c.command->name == "client|caching"; };
    if (tracking.opt_in && std::ranges::any_of(all, opts)) tracking.caching = true;
    std::vector<std::string_view> queued_args;
    for (const routing::QueuedCommand& queued : all) {
      queued.args.Views(&queued_args);
      cache_->OnCommand(RowToRun(*queued.command, queued_args), queued_args, number,
                        /*queued=*/true);
    }
  } else {
    cache_->OnCommand(RowToRun(command, args), args, number, /*queued=*/false);
  }
  const bool keeps = command.name == "multi" || command.name.starts_with("client|") ||
                     (command.name == "watch" && transaction_.open());
  if (!keeps) tracking.caching = false;
}

void Session::SendInvalidation(std::string_view keys) {
  const uint64_t target = info_.tracking.redirect;
  if (target != 0) return thread_.redirects().Send(info_.id, target, keys);
  if (info_.version == resp::Version::kResp3) PushInvalidation(keys);
}

void Session::PushInvalidation(std::string_view keys) {
  if (info_.version == resp::Version::kResp3) {
    Push(EncodeInvalidation(keys, info_.version));
  } else if (OnlySubscribes()) {  // other RESP2 clients would take it for a reply
    subscriber_->Push(EncodeInvalidation(keys, info_.version));
  }
}

void Session::BreakRedirect(uint64_t target) {
  // The answer to a check may overtake the end of CLIENT TRACKING.
  TrackingOptions& tracking =
      tracking_request_ != nullptr ? tracking_request_->options : info_.tracking;
  if (tracking.redirect != target) return;
  tracking.redirect_broken = true;
  if (info_.version != resp::Version::kResp3) return;
  std::string out;
  resp::ReplyWriter reply(info_.version, out);
  reply.Push(2);
  reply.Bulk("tracking-redir-broken");
  reply.Integer(static_cast<int64_t>(target));
  Push(out);
}

}  // namespace kdb::proxy
