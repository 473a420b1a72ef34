#include "pkg/rpc/admin_client.h"

#include <utility>

#include "pkg/base/status.h"
#include "pkg/rpc/call_all.h"
#include "pkg/rpc/channel.h"

namespace kdb::rpc {
template <typename Reply, typename Request, typename Start>
AdminClient::Replies<Reply> AdminClient::CallAll(const std::vector<std::string>& addresses,
                                                 const Request& request, Timeout timeout,
                                                 Start start) {
  return CallEach<Reply>(connections_, calls_, addresses, request, timeout, start);
}

AdminClient::Replies<shardpb::IdentifyReply> AdminClient::Identify(
    const std::vector<std::string>& addresses, Timeout timeout) {
  return CallAll<shardpb::IdentifyReply>(
      addresses, shardpb::IdentifyRequest(), timeout,
      [](auto& stub, auto* context, auto* request, auto* reply, auto done) {
        stub.Identify(context, request, reply, std::move(done));
      });
}

AdminClient::Replies<shardpb::AcceptBirthReply> AdminClient::AcceptBirth(
    const std::vector<std::string>& addresses, const catalog::BirthCertificate& certificate,
    Timeout timeout) {
  shardpb::AcceptBirthRequest request;
  *request.mutable_certificate() = certificate;
  return CallAll<shardpb::AcceptBirthReply>(
      addresses, request, timeout,
      [](auto& stub, auto* context, auto* req, auto* reply, auto done) {
        stub.AcceptBirth(context, req, reply, std::move(done));
      });
}

AdminClient::Replies<shardpb::StatusReply> AdminClient::Status(
    const std::vector<std::string>& addresses, Timeout timeout) {
  return CallAll<shardpb::StatusReply>(
      addresses, shardpb::StatusRequest(), timeout,
      [](auto& stub, auto* context, auto* request, auto* reply, auto done) {
        stub.Status(context, request, reply, std::move(done));
      });
}

absl::Status AdminClient::OwnSlots(const std::string& address,
                                   const shardpb::OwnSlotsRequest& request, Timeout timeout,
                                   std::string* leader_hint) {
  CallContext context(calls_, timeout);
  shardpb::OwnSlotsReply reply;
  grpc::Status status = connections_.To(address)->stub->OwnSlots(&context, request, &reply);
  *leader_hint = LeaderHint(context);
  return FromServer(address, status);
}

absl::Status AdminClient::ChangeMembers(const std::string& address,
                                        const memberpb::ChangeMembersRequest& request,
                                        Timeout timeout, memberpb::ChangeMembersReply* reply,
                                        std::string* leader_hint) {
  CallContext context(calls_, timeout);
  grpc::Status status = connections_.To(address)->stub->ChangeMembers(&context, request, reply);
  *leader_hint = LeaderHint(context);
  return FromServer(address, status);
}

absl::Status AdminClient::ListMembers(const std::string& address,
                                      const memberpb::ListMembersRequest& request, Timeout timeout,
                                      memberpb::ListMembersReply* reply, std::string* leader_hint) {
  CallContext context(calls_, timeout);
  grpc::Status status = connections_.To(address)->stub->ListMembers(&context, request, reply);
  *leader_hint = LeaderHint(context);
  return FromServer(address, status);
}

absl::Status AdminClient::TransferLeader(const std::string& address,
                                         const shardpb::TransferLeaderRequest& request,
                                         Timeout timeout, std::string* leader_hint) {
  CallContext context(calls_, timeout);
  shardpb::TransferLeaderReply reply;
  grpc::Status status = connections_.To(address)->stub->TransferLeader(&context, request, &reply);
  *leader_hint = LeaderHint(context);
  return FromServer(address, status);
}

absl::StatusOr<catalog::Catalog> AdminClient::Query(const std::string& address, Timeout timeout) {
  CallContext context(calls_, timeout);
  shardpb::QueryRequest request;
  request.set_for_recovery(true);
  shardpb::QueryReply reply;
  KDB_RETURN_IF_ERROR(
      FromServer(address, connections_.To(address)->stub->Query(&context, request, &reply)));
  return std::move(*reply.mutable_catalog());
}

absl::Status AdminClient::SetLogLevel(const std::string& address,
                                      const shardpb::SetLogLevelRequest& request, Timeout timeout) {
  CallContext context(calls_, timeout);
  shardpb::SetLogLevelReply reply;
  return FromServer(address,
                    connections_.To(address)->stub->SetLogLevel(&context, request, &reply));
}

absl::StatusOr<shardpb::StartHashReportReply> AdminClient::StartHashReport(
    const std::string& address, const shardpb::StartHashReportRequest& request, Timeout timeout) {
  CallContext context(calls_, timeout);
  shardpb::StartHashReportReply reply;
  KDB_RETURN_IF_ERROR(FromServer(
      address, connections_.To(address)->stub->StartHashReport(&context, request, &reply)));
  return reply;
}

AdminClient::Replies<shardpb::GetHashReportReply> AdminClient::GetHashReport(
    const std::vector<std::string>& addresses, const shardpb::GetHashReportRequest& request,
    Timeout timeout) {
  return CallAll<shardpb::GetHashReportReply>(
      addresses, request, timeout,
      [](auto& stub, auto* context, auto* req, auto* reply, auto done) {
        stub.GetHashReport(context, req, reply, std::move(done));
      });
}

AdminClient::Replies<shardpb::CompactReply> AdminClient::Compact(
    const std::vector<std::string>& addresses, const shardpb::CompactRequest& request,
    Timeout timeout) {
  return CallAll<shardpb::CompactReply>(
      addresses, request, timeout,
      [](auto& stub, auto* context, auto* req, auto* reply, auto done) {
        stub.Compact(context, req, reply, std::move(done));
      });
}

}  // namespace kdb::rpc
