// Sends Redis commands on one connection, with a bounded number of them unanswered.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/client/resp_client.h"
#include "pkg/migrate/import/command_sink.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::migrate {

// It never sends a command twice: the proxy retries through fail-overs, and applies each once.
// An error reply is ABORTED, and is returned once all queued commands are answered. After any
// other error, the pipeline is unusable. Not thread-safe.
class Pipeline final : public CommandSink {
 public:
  // The proxy counts a command's deadline from its arrival, so only a short queue may wait there.
  // The replies to a full queue must also fit in the sockets' buffers.
  static constexpr uint64_t kMaxUnansweredBytes = 2 << 20;
  // An element costs the cluster about as much as this many bytes of a value.
  static constexpr uint64_t kBytesPerElement = 256;

  explicit Pipeline(client::Connection& connection) : server_(connection) {}

  absl::Status Drain() override;

 private:
  struct Unanswered {
    std::string subject;
    uint64_t bytes;
    uint64_t* declined;
  };

  absl::Status Enqueue(std::span<const std::string_view> args, std::string_view subject,
                       uint64_t elements, uint64_t* declined) override;
  absl::StatusOr<resp::Reply> Execute(std::span<const std::string_view> args) override;
  absl::Status AwaitUntil(uint64_t unanswered_bytes);

  client::RespClient server_;
  std::deque<Unanswered> unanswered_;
  uint64_t unanswered_bytes_ = 0;
};

}  // namespace kdb::migrate
