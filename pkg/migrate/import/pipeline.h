// Sends Redis commands on one connection, with a bounded number of them unanswered.
#pragma once

#include <cstdint>
#include <deque>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/client/resp_client.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::migrate {

// It never sends a command twice: the proxy retries through fail-overs, and applies each once.
// After an error of Post or Drain, the pipeline is unusable. Not thread-safe.
class Pipeline {
 public:
  // The proxy counts a command's deadline from its arrival, so only a short queue may wait there.
  // The replies to a full queue must also fit in the sockets' buffers.
  static constexpr uint64_t kMaxUnansweredBytes = 2 << 20;
  // An element costs the cluster about as much as this many bytes of a value.
  static constexpr uint64_t kBytesPerElement = 256;

  explicit Pipeline(client::Connection& connection) : server_(connection) {}

  // Queues a command that writes `elements` elements. It may wait for earlier replies. The first
  // error reply ends a later call with ABORTED, and the message names that command's `subject`.
  // With `declined`, a null or BUSYKEY is no error, and adds 1 to it when the reply arrives.
  absl::Status Post(std::span<const std::string_view> args, std::string_view subject,
                    uint64_t elements = 1, uint64_t* declined = nullptr);
  // Waits until all commands are answered.
  absl::Status Drain();
  // Drains, and runs one command. The reply may be an error. It is valid until the next call.
  absl::StatusOr<resp::Reply> Call(std::span<const std::string_view> args);
  absl::StatusOr<resp::Reply> Call(std::initializer_list<std::string_view> args) {
    return Call(std::span(args.begin(), args.size()));
  }

 private:
  struct Unanswered {
    std::string subject;
    uint64_t bytes;
    uint64_t* declined;
  };

  absl::Status AwaitUntil(uint64_t unanswered_bytes);

  client::RespClient server_;
  std::deque<Unanswered> unanswered_;
  uint64_t unanswered_bytes_ = 0;
};

}  // namespace kdb::migrate
