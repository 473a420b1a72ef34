// Sends Redis commands on a blocking connection, and reads their replies.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/client/connection.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::client {

// It never sends a command twice. After an error, it is unusable. Not thread-safe.
class RespClient {
 public:
  // `connection` outlives it.
  explicit RespClient(Connection& connection) : connection_(connection) {}

  // Encodes a command for the next Flush.
  void Queue(std::span<const std::string_view> args);
  size_t unsent_bytes() const { return unsent_.size(); }
  absl::Status Flush();
  // Waits for a reply, which may be an error reply. It is valid until the next one is read.
  // UNAVAILABLE: the connection failed. FAILED_PRECONDITION: the server does not speak RESP.
  absl::StatusOr<resp::Reply> NextReply();

  // Runs one command, and returns as NextReply does. No earlier command may be unanswered.
  absl::StatusOr<resp::Reply> Call(std::span<const std::string_view> args);

 private:
  Connection& connection_;
  std::string unsent_;
  std::string received_;
  size_t consumed_ = 0;  // of received_
};

}  // namespace kdb::client
