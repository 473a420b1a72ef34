// The Admin service as far as every kind of member answers it alike.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/datadir/data_directory.h"
#include "pkg/member/address_check.h"
#include "pkg/member/group_member.h"
#include "pkg/member/member_host.h"
#include "pkg/obs/log.h"
#include "pkg/tls/policy.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::member {

// Thread-safe.
class MemberAdmin : public shardpb::Admin::CallbackService {
 public:
  grpc::ServerUnaryReactor* Identify(grpc::CallbackServerContext* context,
                                     const shardpb::IdentifyRequest* request,
                                     shardpb::IdentifyReply* reply) final;
  grpc::ServerUnaryReactor* AcceptBirth(grpc::CallbackServerContext* context,
                                        const shardpb::AcceptBirthRequest* request,
                                        shardpb::AcceptBirthReply* reply) override;
  grpc::ServerUnaryReactor* Status(grpc::CallbackServerContext* context,
                                   const shardpb::StatusRequest* request,
                                   shardpb::StatusReply* reply) final;
  grpc::ServerUnaryReactor* TransferLeader(grpc::CallbackServerContext* context,
                                           const shardpb::TransferLeaderRequest* request,
                                           shardpb::TransferLeaderReply* reply) final;
  grpc::ServerUnaryReactor* ChangeMembers(grpc::CallbackServerContext* context,
                                          const memberpb::ChangeMembersRequest* request,
                                          memberpb::ChangeMembersReply* reply) final;
  grpc::ServerUnaryReactor* ListMembers(grpc::CallbackServerContext* context,
                                        const memberpb::ListMembersRequest* request,
                                        memberpb::ListMembersReply* reply) final;
  grpc::ServerUnaryReactor* SetLogLevel(grpc::CallbackServerContext* context,
                                        const shardpb::SetLogLevelRequest* request,
                                        shardpb::SetLogLevelReply* reply) final;
  grpc::ServerUnaryReactor* StartHashReport(grpc::CallbackServerContext* context,
                                            const shardpb::StartHashReportRequest* request,
                                            shardpb::StartHashReportReply* reply) final;
  grpc::ServerUnaryReactor* GetHashReport(grpc::CallbackServerContext* context,
                                          const shardpb::GetHashReportRequest* request,
                                          shardpb::GetHashReportReply* reply) final;
  grpc::ServerUnaryReactor* Compact(grpc::CallbackServerContext* context,
                                    const shardpb::CompactRequest* request,
                                    shardpb::CompactReply* reply) final;

 protected:
  // The references outlive the service. `version` is the program's.
  MemberAdmin(const datadir::DataDirectory& directory, MemberHost<GroupMember>& host,
              AddressCheck& address, std::string version, obs::Logger logger, tls::Policy tls);

  // Adds to `reply` what this kind of member tells beside the rest.
  virtual void FillStatus(GroupMember& /*member*/, shardpb::StatusReply* /*reply*/) const {}
  // Runs before a sole voter without a proof changes its own address. An error refuses the change.
  virtual absl::Status PrepareMove() { return absl::OkStatus(); }
  // The cluster whose catalog a passive server has; empty: none.
  virtual std::string follows() const { return ""; }

  const AddressCheck& address_check() const { return address_; }
  bool is_member() const { return directory_.identity().birth.has_value(); }
  // As rpc::CheckCluster, of the cluster that this directory was born into, or else follows.
  absl::Status CheckCluster(const std::string& cluster_id) const;
  // The member that runs here, which is not stopped before the pointer is gone. UNIMPLEMENTED: none
  // of this group does. UNAVAILABLE: one is starting.
  absl::StatusOr<std::shared_ptr<GroupMember>> MemberOf(const std::string& cluster_id,
                                                        uint64_t gid) const;
  static grpc::ServerUnaryReactor* Answer(grpc::CallbackServerContext* context,
                                          const absl::Status& status);

 private:
  absl::Status PrepareChange(GroupMember& member, const memberpb::ChangeMembersRequest& request);

  const datadir::DataDirectory& directory_;
  MemberHost<GroupMember>& host_;
  AddressCheck& address_;
  const std::string version_;
  const obs::Logger logger_;
  const tls::Policy tls_;
};

}  // namespace kdb::member
