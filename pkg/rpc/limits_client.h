// Calls the Limits service of kv servers (proto/limits.proto).
#pragma once

#include <chrono>
#include <cstdint>

#include "absl/status/statusor.h"
#include "pkg/rpc/call_group.h"
#include "pkg/rpc/connections.h"
#include "proto/catalog.pb.h"
#include "proto/limits.grpc.pb.h"

namespace kdb::rpc {

// Thread-safe. A call finds the leader of the database's group, and waits `timeout` for each
// server. INVALID_ARGUMENT: see shard::CheckLimit. UNAVAILABLE: try again with a new catalog.
class LimitsClient {
 public:
  using Timeout = std::chrono::milliseconds;

  explicit LimitsClient(const tls::Policy& tls = {})
      : connections_("limits", kMaxConnections, tls) {}

  absl::StatusOr<limitspb::Database> Get(const catalog::Catalog& catalog, uint32_t database,
                                         Timeout timeout, bool estimate = false);
  absl::StatusOr<limitspb::SetReply> Set(const catalog::Catalog& catalog,
                                         const limitspb::Change& change, Timeout timeout);

  // Ends calls under way and all later ones with CANCELLED.
  void Cancel() { calls_.Cancel(); }

 private:
  static constexpr size_t kMaxConnections = 256;

  template <typename Reply, typename Request, typename Method>
  absl::StatusOr<Reply> AskOwner(const catalog::Catalog& catalog, uint32_t database,
                                 Request request, Timeout timeout, Method method);

  CallGroup calls_;
  Connections<limitspb::Limits> connections_;
};

}  // namespace kdb::rpc
