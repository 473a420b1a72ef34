// Calls the Copies service of kv servers (proto/rescue.proto).
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/rpc/call_group.h"
#include "pkg/rpc/connections.h"
#include "proto/rescue.grpc.pb.h"

namespace kdb::rpc {

// Thread-safe. Each call asks all servers at the same time, and returns one reply for each.
class CopiesClient {
 public:
  using Timeout = std::chrono::milliseconds;
  using Replies = std::vector<absl::StatusOr<rescuepb::ServerState>>;

  explicit CopiesClient(const tls::Policy& tls = {})
      : connections_("copies", kMaxConnections, tls) {}

  Replies Inspect(const std::vector<std::string>& addresses, Timeout timeout);
  Replies Fence(const std::vector<std::string>& addresses, const rescuepb::FenceRequest& request,
                Timeout timeout);

  // Ends calls under way and all later ones with CANCELLED.
  void Cancel() { calls_.Cancel(); }

 private:
  static constexpr size_t kMaxConnections = 256;

  CallGroup calls_;
  Connections<rescuepb::Copies> connections_;
};

}  // namespace kdb::rpc
