// Shows the commands of all I/O threads to the clients that have sent MONITOR.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/redis/command.h"

namespace kdb::proxy {

class Monitors;
class Session;

// A line shows at most this many bytes of a command's arguments.
inline constexpr size_t kMaxMonitoredBytes = 4 << 10;
// If more lines wait for a thread, its monitors are disconnected.
inline constexpr size_t kMaxMonitorBacklogBytes = 32 << 20;

// Returns the encoded line that monitors get for a command.
std::string MonitorLine(int64_t wall_ms, uint8_t database, std::string_view address,
                        const redis::Command& command, std::span<const std::string_view> args);

// All threads of a proxy share it.
struct MonitorHub {
  std::atomic<size_t> clients = 0;
  std::vector<Monitors*> threads = {};  // constant once the threads run
};

// Each thread has one. Not thread-safe.
class Monitors {
 public:
  // Both outlive it.
  Monitors(MonitorHub& hub, Executor& executor) : hub_(hub), executor_(executor) {
    hub.threads.push_back(this);
  }

  // Some thread has a monitor.
  bool wanted() const { return hub_.clients.load(std::memory_order_relaxed) > 0; }
  void Add(Session& session);
  void Remove(Session& session);
  // Lines go to the monitors at the end of this turn of the loop.
  void Show(std::string_view line);

 private:
  void Flush();
  // Thread-safe.
  void Take(const std::string& lines);

  MonitorHub& hub_;
  Executor& executor_;
  std::set<Session*> sessions_;
  std::string lines_;
  std::atomic<bool> has_sessions_ = false;
  std::atomic<size_t> backlog_bytes_ = 0;
  std::atomic<bool> overrun_ = false;
};

}  // namespace kdb::proxy
