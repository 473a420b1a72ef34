// A session's part in CLIENT PAUSE, MONITOR and the slow log.
#include <algorithm>
#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"

namespace kdb::proxy {
namespace {

// PUBLISH and SPUBLISH are the only fast commands of pub/sub. Redis pauses them with the writes.
bool PausesWithWrites(const redis::Command& command) {
  constexpr uint32_t kPublishes = redis::kPubSub | redis::kFast;
  return redis::Writes(command) || (command.flags & kPublishes) == kPublishes;
}

}  // namespace

// A new connection can always log in and end the pause.
bool Session::Paused(const redis::Command& command) {
  const ClientPause& pause = thread_.context().info.pause;
  if (pause.At(read_at_) == PauseScope::kNothing) return false;  // saves a look at the clock
  const PauseScope scope = pause.At(thread_.clock().Monotonic());
  auto writes = [](const routing::QueuedCommand& c) { return PausesWithWrites(*c.command); };
  bool paused = false;
  if (scope == PauseScope::kAll) {
    paused = (command.flags & redis::kNoAuth) == 0 && command.name != "client|unpause";
  } else if (scope == PauseScope::kWrites) {
    paused = command.name == "exec" ? std::ranges::any_of(transaction_.queued(), writes)
                                    : PausesWithWrites(command);
  }
  if (paused) thread_.NotePaused(connection_, scope);
  return paused;
}

void Session::SetPaused(const redis::Command* command) {
  paused_ = command;
  const bool paused = command != nullptr;
  if (std::exchange(info_.paused, paused) == paused) return;
  std::atomic<size_t>& clients = thread_.context().info.paused_clients;
  paused ? ++clients : --clients;
}

bool Session::Monitor() {
  if (execution_ != nullptr) return false;
  info_.monitor = true;
  thread_.monitors().Add(*this);
  return true;
}

void Session::StopMonitoring() {
  if (std::exchange(info_.monitor, false)) thread_.monitors().Remove(*this);
}

// As in Redis, the commands of a transaction come before its EXEC.
void Session::ShowToMonitors(const redis::Command& command, ArgSpan args) {
  const int64_t now = thread_.clock().WallMillis();
  auto show = [&](const redis::Command& shown, ArgSpan with, uint8_t database) {
    if ((shown.flags & redis::kAdmin) != 0) return;
    thread_.monitors().Show(MonitorLine(now, database, info_.address, shown, with));
  };
  if (command.name == "exec") {
    std::vector<std::string_view> queued_args;
    for (const routing::QueuedCommand& queued : transaction_.queued()) {
      queued.args.Views(&queued_args);
      show(*queued.command, queued_args, queued.database);
    }
  }
  show(command, args, info_.database);
}

void Session::NoteDuration(const ReplyQueue::Slot& slot, Clock::Duration now) {
  SlowLog& log = thread_.context().info.slow_log;
  const auto took = std::chrono::duration_cast<std::chrono::microseconds>(now - slot.began);
  const bool slow = log.IsSlow(took) && !slot.request.empty();
  const bool spike = log.IsSpike(took) && slot.command != 0;
  if (!slow && !spike) return;
  const int64_t seconds = thread_.clock().WallMillis() / 1000;
  if (slow) log.Add({0, seconds, took, slot.request, info_.address, info_.name});
  if (!spike) return;
  const bool fast = (thread_.stats().CommandAt(slot.command).flags & redis::kFast) != 0;
  log.AddSpike(fast ? "fast-command" : "command", {seconds, took.count() / 1000});
}

}  // namespace kdb::proxy
