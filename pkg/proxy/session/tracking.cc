#include "pkg/proxy/session/tracking.h"

#include <algorithm>
#include <utility>

#include "pkg/proxy/io_thread.h"
#include "pkg/proxy/push/redirects.h"
#include "pkg/proxy/session/read_form.h"

namespace kdb::proxy {

void Tracking::Start(TrackingOptions options, std::weak_ptr<void> owner, Started started) {
  request_ =
      std::make_unique<Request>(Request{std::move(options), std::move(owner), std::move(started)});
  CheckRedirect();
}

std::function<void(std::string)> Tracking::Then(void (Tracking::*next)()) {
  return [this, owner = request_->owner, &executor = thread_.executor(), next](std::string error) {
    executor.Post([this, owner, next, error = std::move(error)] {
      const std::shared_ptr<void> alive = owner.lock();
      if (alive == nullptr || closed_) return;
      error.empty() ? (this->*next)() : Answer(error);
    });
  };
}

void Tracking::CheckRedirect() {
  const uint64_t target = request_->options.redirect;
  if (target == 0) return JoinTracker();
  thread_.redirects().Check(info_.id, target, Then(&Tracking::JoinTracker));
}

void Tracking::JoinTracker() {
  if (cache_ != nullptr) return Enable();
  cache_ = std::make_unique<ClientCache>(
      thread_.tracker(), info_.tracking, [this](std::string_view keys) { SendInvalidation(keys); },
      [this] { Enable(); });
}

void Tracking::Enable() {
  info_.tracking = std::move(request_->options);
  cache_->OnOptionsChanged();
  order_.ReportScriptKeys([this](const redis::ScriptKeys& keys) { cache_->OnScriptKeys(keys); });
  Answer({});
}

void Tracking::Answer(std::string_view error) {
  if (!info_.tracking.on) cache_ = nullptr;
  std::exchange(request_, nullptr)->started(error);
}

void Tracking::Stop() {
  if (cache_ != nullptr) order_.ReportScriptKeys(nullptr);
  cache_ = nullptr;
  info_.tracking = {};
}

void Tracking::Close() {
  closed_ = true;
  Stop();
}

// As in Redis, CLIENT CACHING covers the next command other than CLIENT, or a whole transaction.
void Tracking::TrackCommand(const redis::Command& command, ClientCache::Args args, uint64_t number,
                            const Transaction& transaction) {
  TrackingOptions& tracking = info_.tracking;
  if (command.name == "exec") {
    const std::span<const routing::QueuedCommand> all = transaction.queued();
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
                     (command.name == "watch" && transaction.open());
  if (!keeps) tracking.caching = false;
}

void Tracking::SendInvalidation(std::string_view keys) {
  const uint64_t target = info_.tracking.redirect;
  if (target != 0) return thread_.redirects().Send(info_.id, target, keys);
  if (info_.version == resp::Version::kResp3) push_(keys);
}

bool Tracking::BreakRedirect(uint64_t target) {
  // The answer to a check may overtake the end of CLIENT TRACKING.
  TrackingOptions& tracking = request_ != nullptr ? request_->options : info_.tracking;
  if (tracking.redirect != target) return false;
  tracking.redirect_broken = true;
  return true;
}

}  // namespace kdb::proxy
