// What the client side of a proxy counts; shared by its I/O threads.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/obs/latency_buffer.h"
#include "pkg/obs/metrics.h"
#include "pkg/proxy/diagnostics/command_usage.h"
#include "pkg/redis/command.h"

namespace kdb::proxy {

enum class CloseReason : uint8_t {
  kClient,  // it went away, or asked to
  kProtocolError,
  kSlowReader,  // over the output limit
  kDrain,
  kTimeout,         // a request, or a handshake or an answer of the KV API, made no progress
  kMissedMessages,  // a subscriber has to learn of a gap
  kKilled,          // CLIENT KILL
  kCutOff,          // its command timed out at a shard group that only other proxies reach
};
inline constexpr size_t kCloseReasons = 8;

// Command families, as the command table groups them.
class Families {
 public:
  explicit Families(const CommandIndex& index);
  // Below names().size().
  uint8_t Of(uint16_t command) const { return by_command_[command]; }
  const std::vector<std::string>& names() const { return names_; }

 private:
  std::vector<std::string> names_;  // the first is of what is no command
  std::vector<uint8_t> by_command_;
};

// Exports the figures of INFO's Stats, Commandstats and Errorstats. Clients cannot choose a label's
// value, and a command has series only after its first use. Not thread-safe; the instances of all
// threads add to the same series.
class UsageMetrics {
 public:
  // Both outlive this object.
  UsageMetrics(obs::Registry& registry, const CommandIndex& index);

  void Add(const CommandUsage& usage);

 private:
  struct OfCommand {
    obs::Counter& calls;
    obs::Counter& errors;
    obs::Counter& seconds;
  };

  OfCommand& CountersOf(uint16_t command);

  obs::Registry& registry_;
  const CommandIndex& index_;
  obs::Counter& error_replies_;
  obs::Counter& hits_;
  obs::Counter& misses_;
  std::map<std::string_view, obs::Counter*> failed_;  // by error prefix
  std::vector<std::optional<OfCommand>> commands_;    // by CommandIndex
};

struct ConnectionMetrics {
  explicit ConnectionMetrics(obs::Registry& registry);

  CommandIndex index;
  Families families;
  UsageTotals usage;
  const UsageMetrics usage_metrics;      // each thread takes a copy
  std::vector<obs::Counter*> commands;   // by family
  std::vector<obs::Histogram*> latency;  // by family
  std::vector<obs::Counter*> closed;     // by CloseReason
  obs::Gauge& connections;
  obs::Gauge& plain_connections;
  obs::Counter& refused_plain;
  obs::Counter& failed_handshakes;
  obs::Counter& accepted;
  obs::Counter& rejected;
  obs::Counter& received_bytes;
  obs::Counter& sent_bytes;
  obs::Gauge& input_bytes;
  obs::Gauge& output_bytes;
  obs::Gauge& request_bytes;
  obs::Gauge& arriving_reply_bytes;
  obs::Gauge& waiting_to_send;
  obs::Gauge& waiting_for_replies;
};

// One thread's share, published now and then. Not thread-safe.
class CommandStats {
 public:
  explicit CommandStats(ConnectionMetrics& metrics);

  // A command's number; 0: none.
  uint16_t IndexOf(const redis::Command* command) const { return metrics_.index.Of(command); }
  const redis::Command& CommandAt(uint16_t index) const { return *metrics_.index.At(index); }
  // Its reply at `now`, monotonic.
  void Note(uint16_t command, Clock::Duration began, Clock::Duration now, std::string_view reply) {
    uint8_t family = metrics_.families.Of(command);
    latency_[family].Observe(now - began);
    ++commands_[family];
    usage_.Note(command, now - began, reply);
    last_reply_at_ = now;
  }
  void NoteReceived(size_t bytes) { received_ += bytes; }
  void NoteSent(size_t bytes) { sent_ += bytes; }
  // Bytes held in buffers of connections, as a change.
  void NoteInput(int64_t change) { input_ += change; }
  void NoteOutput(int64_t change) { output_ += change; }
  int64_t output() const { return output_; }
  UsageTotals& usage_totals() { return metrics_.usage; }
  using Totals = Traffic;
  // What is new since the last time.
  Totals Publish();

 private:
  ConnectionMetrics& metrics_;
  std::vector<obs::LatencyBuffer> latency_;
  std::vector<uint64_t> commands_;
  uint64_t received_ = 0;
  uint64_t sent_ = 0;
  UsageCounter usage_;
  UsageMetrics usage_metrics_;
  Clock::Duration last_reply_at_{};
  int64_t input_ = 0;
  int64_t output_ = 0;
  int64_t published_input_ = 0;
  int64_t published_output_ = 0;
};

}  // namespace kdb::proxy
