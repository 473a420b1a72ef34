// Calls to the Admin service of kv and meta servers: one server, or several at once.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/rpc/admin_calls.h"
#include "pkg/rpc/call_group.h"
#include "pkg/rpc/connections.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::rpc {

// Over gRPC.
class AdminClient final : public AdminCalls {
 public:
  explicit AdminClient(tls::Policy tls = {}) : tls_(std::move(tls)) {}

  const tls::Policy& tls() const { return tls_; }

  Replies<shardpb::IdentifyReply> Identify(const std::vector<std::string>& addresses,
                                           Timeout timeout) override;
  Replies<shardpb::AcceptBirthReply> AcceptBirth(const std::vector<std::string>& addresses,
                                                 const catalog::BirthCertificate& certificate,
                                                 Timeout timeout) override;
  Replies<shardpb::StatusReply> Status(const std::vector<std::string>& addresses,
                                       Timeout timeout) override;
  absl::Status OwnSlots(const std::string& address, const shardpb::OwnSlotsRequest& request,
                        Timeout timeout, std::string* leader_hint) override;
  absl::Status ChangeMembers(const std::string& address,
                             const memberpb::ChangeMembersRequest& request, Timeout timeout,
                             memberpb::ChangeMembersReply* reply,
                             std::string* leader_hint) override;
  absl::Status ListMembers(const std::string& address, const memberpb::ListMembersRequest& request,
                           Timeout timeout, memberpb::ListMembersReply* reply,
                           std::string* leader_hint) override;
  absl::Status TransferLeader(const std::string& address,
                              const shardpb::TransferLeaderRequest& request, Timeout timeout,
                              std::string* leader_hint) override;

  // For recoveries: a kv server that has moved answers too, so its catalog may be a clone's.
  absl::StatusOr<catalog::Catalog> Query(const std::string& address, Timeout timeout);
  absl::Status SetLogLevel(const std::string& address, const shardpb::SetLogLevelRequest& request,
                           Timeout timeout);
  absl::StatusOr<shardpb::StartHashReportReply> StartHashReport(
      const std::string& address, const shardpb::StartHashReportRequest& request, Timeout timeout);
  Replies<shardpb::GetHashReportReply> GetHashReport(const std::vector<std::string>& addresses,
                                                     const shardpb::GetHashReportRequest& request,
                                                     Timeout timeout);
  Replies<shardpb::CompactReply> Compact(const std::vector<std::string>& addresses,
                                         const shardpb::CompactRequest& request, Timeout timeout);

  // Later calls to it make a new connection: at once, and whatever was at the address before.
  void Forget(const std::string& address) { connections_.Forget(address); }
  // Ends calls under way and all later ones with CANCELLED.
  void Cancel() { calls_.Cancel(); }

 private:
  static constexpr size_t kMaxConnections = 256;

  template <typename Reply, typename Request, typename Start>
  Replies<Reply> CallAll(const std::vector<std::string>& addresses, const Request& request,
                         Timeout timeout, Start start);

  const tls::Policy tls_;
  CallGroup calls_;
  Connections<shardpb::Admin> connections_{"admin", kMaxConnections, tls_};
};

}  // namespace kdb::rpc
