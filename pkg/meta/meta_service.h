// The gRPC Meta service: turns calls into operations on worker threads, and their errors into
// gRPC's, with the leader's address where the caller should go on.
#pragma once

#include <grpcpp/grpcpp.h>

#include "absl/functional/any_invocable.h"
#include "pkg/member/address_check.h"
#include "pkg/meta/catalog_feed.h"
#include "pkg/meta/catalog_log.h"
#include "pkg/meta/founding.h"
#include "pkg/meta/operations.h"
#include "pkg/meta/peer_probe.h"
#include "pkg/meta/relocation.h"
#include "pkg/meta/worker_pool.h"
#include "pkg/obs/metrics.h"
#include "proto/meta.grpc.pb.h"

namespace kdb::meta {

class MetaService final : public metapb::Meta::CallbackService {
 public:
  // All references outlive the service; the pools are stopped after the gRPC server. `long_calls`:
  // those that wait for other servers; `short_calls`: Query and the reports.
  struct Parts {
    Founding& founding;
    Operations& operations;
    PeerProbe& probe;
    CatalogLog& log;
    StateHub& hub;
    WorkerPool& long_calls;
    WorkerPool& short_calls;
    obs::Registry& metrics;
    member::AddressCheck& address_check;
    Relocation& relocation;
    bool proxy_admin = true;
  };
  explicit MetaService(const Parts& parts) : parts_(parts), feed_(parts.metrics) {}

  grpc::ServerUnaryReactor* Bootstrap(grpc::CallbackServerContext* context,
                                      const metapb::BootstrapRequest* request,
                                      metapb::BootstrapReply* reply) override;
  grpc::ServerUnaryReactor* Register(grpc::CallbackServerContext* context,
                                     const metapb::RegisterRequest* request,
                                     metapb::RegisterReply* reply) override;
  grpc::ServerUnaryReactor* Join(grpc::CallbackServerContext* context,
                                 const metapb::JoinRequest* request,
                                 metapb::JoinReply* reply) override;
  grpc::ServerUnaryReactor* Leave(grpc::CallbackServerContext* context,
                                  const metapb::LeaveRequest* request,
                                  metapb::LeaveReply* reply) override;
  grpc::ServerUnaryReactor* Move(grpc::CallbackServerContext* context,
                                 const metapb::MoveRequest* request,
                                 metapb::MoveReply* reply) override;
  grpc::ServerUnaryReactor* SetGroups(grpc::CallbackServerContext* context,
                                      const metapb::SetGroupsRequest* request,
                                      metapb::SetGroupsReply* reply) override;
  grpc::ServerUnaryReactor* PlanGroups(grpc::CallbackServerContext* context,
                                       const metapb::SetGroupsRequest* request,
                                       metapb::Plan* reply) override;
  grpc::ServerUnaryReactor* SetBalance(grpc::CallbackServerContext* context,
                                       const metapb::SetBalanceRequest* request,
                                       metapb::SetBalanceReply* reply) override;
  grpc::ServerUnaryReactor* CancelMoves(grpc::CallbackServerContext* context,
                                        const metapb::CancelMovesRequest* request,
                                        metapb::CancelMovesReply* reply) override;
  grpc::ServerUnaryReactor* ListMoves(grpc::CallbackServerContext* context,
                                      const metapb::ListMovesRequest* request,
                                      metapb::ListMovesReply* reply) override;
  grpc::ServerUnaryReactor* ListWeights(grpc::CallbackServerContext* context,
                                        const metapb::ListWeightsRequest* request,
                                        metapb::ListWeightsReply* reply) override;
  grpc::ServerUnaryReactor* ListCrossSlot(grpc::CallbackServerContext* context,
                                          const metapb::ListCrossSlotRequest* request,
                                          metapb::ListCrossSlotReply* reply) override;
  grpc::ServerUnaryReactor* FinalizeUpgrade(grpc::CallbackServerContext* context,
                                            const metapb::FinalizeUpgradeRequest* request,
                                            metapb::FinalizeUpgradeReply* reply) override;
  grpc::ServerUnaryReactor* ForgetCommands(grpc::CallbackServerContext* context,
                                           const metapb::ForgetCommandsRequest* request,
                                           metapb::ForgetCommandsReply* reply) override;
  grpc::ServerUnaryReactor* ReportProxy(grpc::CallbackServerContext* context,
                                        const metapb::ReportProxyRequest* request,
                                        metapb::ReportProxyReply* reply) override;
  grpc::ServerUnaryReactor* ReportBackup(grpc::CallbackServerContext* context,
                                         const metapb::ReportBackupRequest* request,
                                         metapb::ReportBackupReply* reply) override;
  grpc::ServerUnaryReactor* ChangeRole(grpc::CallbackServerContext* context,
                                       const metapb::ChangeRoleRequest* request,
                                       metapb::ChangeRoleReply* reply) override;
  grpc::ServerUnaryReactor* ReportArchive(grpc::CallbackServerContext* context,
                                          const metapb::ReportArchiveRequest* request,
                                          metapb::ReportArchiveReply* reply) override;
  grpc::ServerUnaryReactor* ReportStandby(grpc::CallbackServerContext* context,
                                          const metapb::ReportStandbyRequest* request,
                                          metapb::ReportStandbyReply* reply) override;
  grpc::ServerUnaryReactor* ListUsers(grpc::CallbackServerContext* context,
                                      const metapb::ListUsersRequest* request,
                                      metapb::UsersReply* reply) override;
  grpc::ServerUnaryReactor* ChangeUsers(grpc::CallbackServerContext* context,
                                        const metapb::ChangeUsersRequest* request,
                                        metapb::UsersReply* reply) override;
  grpc::ServerBidiReactor<metapb::ConfirmUsersRequest, metapb::ConfirmUsersReply>* ConfirmUsers(
      grpc::CallbackServerContext* context) override;
  grpc::ServerUnaryReactor* Query(grpc::CallbackServerContext* context,
                                  const metapb::QueryRequest* request,
                                  metapb::QueryReply* reply) override;
  grpc::ServerWriteReactor<metapb::WatchReply>* Watch(grpc::CallbackServerContext* context,
                                                      const metapb::WatchRequest* request) override;
  grpc::ServerUnaryReactor* TransferLeader(grpc::CallbackServerContext* context,
                                           const metapb::TransferLeaderRequest* request,
                                           metapb::TransferLeaderReply* reply) override;
  grpc::ServerUnaryReactor* Cordon(grpc::CallbackServerContext* context,
                                   const metapb::CordonRequest* request,
                                   metapb::CordonReply* reply) override;
  grpc::ServerUnaryReactor* Uncordon(grpc::CallbackServerContext* context,
                                     const metapb::UncordonRequest* request,
                                     metapb::UncordonReply* reply) override;
  grpc::ServerUnaryReactor* ChangeMembers(grpc::CallbackServerContext* context,
                                          const memberpb::ChangeMembersRequest* request,
                                          memberpb::ChangeMembersReply* reply) override;
  grpc::ServerUnaryReactor* ListMembers(grpc::CallbackServerContext* context,
                                        const memberpb::ListMembersRequest* request,
                                        memberpb::ListMembersReply* reply) override;
  grpc::ServerUnaryReactor* Report(grpc::CallbackServerContext* context,
                                   const metapb::ReportRequest* request,
                                   metapb::ReportReply* reply) override;

  // Answers a call with the result of `body`, which runs on a thread of `pool`.
  using Body = absl::AnyInvocable<absl::Status(SteadyTime deadline)>;
  static grpc::ServerUnaryReactor* RunOn(WorkerPool& pool, grpc::CallbackServerContext* context,
                                         Body body);

 private:
  absl::Status FillQuery(const metapb::QueryRequest& request, SteadyTime deadline,
                         metapb::QueryReply* reply);

  const Parts parts_;
  CatalogFeed feed_;
};

}  // namespace kdb::meta
