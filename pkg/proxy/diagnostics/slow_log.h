// Keeps the slow commands of one proxy, for SLOWLOG and LATENCY.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/redis/command.h"

namespace kdb::proxy {

inline constexpr int64_t kMaxSlowLogEntries = 10'000;
inline constexpr size_t kMaxLatencySpikes = 160;  // for each event

// How many of a command's first arguments may be shown. The others may be secrets.
size_t PublicArguments(const redis::Command& command, size_t arguments);

// Replaces `out` by a short copy of the command: at most 32 arguments of 128 bytes, and no secrets.
// Every command pays for this, since nobody knows yet whether it will be slow.
void PackRequest(const redis::Command& command, std::span<const std::string_view> args,
                 std::string& out);
// Returns the arguments as SLOWLOG shows them.
std::vector<std::string> UnpackRequest(std::string_view packed);

// Thread-safe.
class SlowLog {
 public:
  struct Entry {
    int64_t id = 0;  // Add sets it
    int64_t unix_seconds = 0;
    std::chrono::microseconds took{};
    std::string request;  // of PackRequest
    std::string client_address;
    std::string client_name;
  };
  struct Spike {
    int64_t unix_seconds;
    int64_t millis;
  };
  struct Event {
    std::deque<Spike> spikes;  // oldest first, and the highest of each second
    int64_t max_millis = 0;
  };
  using Events = std::map<std::string, Event, std::less<>>;

  // The settings slowlog-log-slower-than (negative: off) and latency-monitor-threshold (0: off).
  std::atomic<int64_t> slower_than_micros = 10'000;
  std::atomic<int64_t> spike_millis = 0;

  bool enabled() const { return slower_than_micros.load(std::memory_order_relaxed) >= 0; }
  bool IsSlow(std::chrono::microseconds took) const {
    const int64_t limit = slower_than_micros.load(std::memory_order_relaxed);
    return limit >= 0 && took.count() >= limit;
  }
  bool IsSpike(std::chrono::microseconds took) const {
    const int64_t limit = spike_millis.load(std::memory_order_relaxed);
    return limit > 0 && took.count() / 1000 >= limit;
  }

  void Add(Entry entry);
  std::vector<Entry> Newest(size_t count) const;
  size_t size() const;
  void Clear();
  size_t max_entries() const;
  void SetMaxEntries(size_t max_entries);

  void AddSpike(const std::string& event, Spike spike);
  Events events() const;
  // Forgets the named events, or all if there are no names. Returns how many there were.
  size_t ClearEvents(std::span<const std::string_view> names);

 private:
  mutable Mutex mu_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mu_);  // newest first
  size_t max_entries_ ABSL_GUARDED_BY(mu_) = 128;
  int64_t next_id_ ABSL_GUARDED_BY(mu_) = 0;
  Events events_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::proxy
