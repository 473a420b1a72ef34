#include "pkg/meta/meta_service.h"

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/member/member_plan.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/meta/role/role_rules.h"
#include "pkg/meta/users/confirm_stream.h"
#include "pkg/meta/watch_stream.h"
#include "pkg/rpc/audit.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/refusals.h"

namespace kdb::meta {
namespace {

constexpr std::chrono::seconds kMaxCall{30};
constexpr std::chrono::milliseconds kMaxMargin{500};

// A little before the caller's, so that it gets an answer that says what was waited for.
SteadyTime DeadlineOf(const grpc::CallbackServerContext& context) {
  using std::chrono::steady_clock;
  const auto left = std::min<std::chrono::nanoseconds>(
      context.deadline() - std::chrono::system_clock::now(), kMaxCall);
  return steady_clock::now() + left - std::min<std::chrono::nanoseconds>(left / 5, kMaxMargin);
}

absl::Status CheckServers(const google::protobuf::RepeatedPtrField<std::string>& addresses) {
  return CheckAddresses({addresses.begin(), addresses.end()}, member::kMaxMembers);
}

absl::Status CheckProxyAdmin(bool proxy_admin, const grpc::CallbackServerContext& context) {
  if (proxy_admin || !rpc::IsFromProxy(context)) return absl::OkStatus();
  return absl::PermissionDeniedError(
      "proxy-admin is off: shard groups cannot be changed through a proxy; use kdbctl");
}

}  // namespace

grpc::ServerUnaryReactor* MetaService::RunOn(WorkerPool& pool, grpc::CallbackServerContext* context,
                                             Body body) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  const SteadyTime deadline = DeadlineOf(*context);
  bool queued = pool.Post([reactor, context, deadline, body = std::move(body)]() mutable {
    // Nobody waits for it any more.
    absl::Status status =
        context->IsCancelled() ? absl::CancelledError("cancelled by the caller") : body(deadline);
    rpc::Finish(reactor, *context, status);
  });
  if (!queued) {
    rpc::Finish(reactor, *context,
                absl::ResourceExhaustedError("too many calls are waiting for this server"));
  }
  return reactor;
}

grpc::ServerUnaryReactor* MetaService::Bootstrap(grpc::CallbackServerContext* context,
                                                 const metapb::BootstrapRequest* request,
                                                 metapb::BootstrapReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    auto cluster = parts_.founding.Bootstrap(*request, deadline);
    if (cluster.ok()) reply->set_cluster_id(*cluster);
    return cluster.status();
  });
}

grpc::ServerUnaryReactor* MetaService::Register(grpc::CallbackServerContext* context,
                                                const metapb::RegisterRequest* request,
                                                metapb::RegisterReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) -> absl::Status {
    KDB_RETURN_IF_ERROR(CheckServers(request->addresses()));
    return parts_.operations.Register(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::Join(grpc::CallbackServerContext* context,
                                            const metapb::JoinRequest* request,
                                            metapb::JoinReply*) {
  return RunOn(parts_.long_calls, context, [this, context, request](SteadyTime deadline) {
    KDB_RETURN_IF_ERROR(CheckProxyAdmin(parts_.proxy_admin, *context));
    KDB_RETURN_IF_ERROR(CheckServers(request->addresses()));
    return parts_.operations.Join(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::Leave(grpc::CallbackServerContext* context,
                                             const metapb::LeaveRequest* request,
                                             metapb::LeaveReply*) {
  return RunOn(parts_.long_calls, context, [this, context, request](SteadyTime deadline) {
    KDB_RETURN_IF_ERROR(CheckProxyAdmin(parts_.proxy_admin, *context));
    return parts_.operations.Leave(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::Move(grpc::CallbackServerContext* context,
                                            const metapb::MoveRequest* request,
                                            metapb::MoveReply*) {
  return RunOn(parts_.long_calls, context, [this, context, request](SteadyTime deadline) {
    KDB_RETURN_IF_ERROR(CheckProxyAdmin(parts_.proxy_admin, *context));
    return parts_.operations.Move(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::SetGroups(grpc::CallbackServerContext* context,
                                                 const metapb::SetGroupsRequest* request,
                                                 metapb::SetGroupsReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.SetGroups(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::PlanGroups(grpc::CallbackServerContext* context,
                                                  const metapb::SetGroupsRequest* request,
                                                  metapb::Plan* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.PlanGroups(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::SetBalance(grpc::CallbackServerContext* context,
                                                  const metapb::SetBalanceRequest* request,
                                                  metapb::SetBalanceReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) {
    return parts_.operations.SetBalance(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::CancelMoves(grpc::CallbackServerContext* context,
                                                   const metapb::CancelMovesRequest* request,
                                                   metapb::CancelMovesReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.CancelMoves(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::ListMoves(grpc::CallbackServerContext* context,
                                                 const metapb::ListMovesRequest* request,
                                                 metapb::ListMovesReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.ListMoves(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::ListWeights(grpc::CallbackServerContext* context,
                                                   const metapb::ListWeightsRequest* request,
                                                   metapb::ListWeightsReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.ListWeights(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::ListCrossSlot(grpc::CallbackServerContext* context,
                                                     const metapb::ListCrossSlotRequest* request,
                                                     metapb::ListCrossSlotReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.ListCrossSlot(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::ForgetCommands(grpc::CallbackServerContext* context,
                                                      const metapb::ForgetCommandsRequest* request,
                                                      metapb::ForgetCommandsReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) {
    return parts_.operations.ForgetCommands(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::FinalizeUpgrade(
    grpc::CallbackServerContext* context, const metapb::FinalizeUpgradeRequest* request,
    metapb::FinalizeUpgradeReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) {
    return parts_.operations.FinalizeUpgrade(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::ReportBackup(grpc::CallbackServerContext* context,
                                                    const metapb::ReportBackupRequest* request,
                                                    metapb::ReportBackupReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) {
    return parts_.operations.ReportBackup(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::ChangeRole(grpc::CallbackServerContext* context,
                                                  const metapb::ChangeRoleRequest* request,
                                                  metapb::ChangeRoleReply* reply) {
  return RunOn(parts_.long_calls, context, [this, context, request, reply](SteadyTime deadline) {
    if (rpc::IsFromBackup(*context)) KDB_RETURN_IF_ERROR(CheckArchiverStep(request->step()));
    return parts_.operations.ChangeRole(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::ReportArchive(grpc::CallbackServerContext* context,
                                                     const metapb::ReportArchiveRequest* request,
                                                     metapb::ReportArchiveReply*) {
  return RunOn(parts_.short_calls, context,
               [this, request](SteadyTime) { return parts_.operations.ReportArchive(*request); });
}

grpc::ServerUnaryReactor* MetaService::ReportStandby(grpc::CallbackServerContext* context,
                                                     const metapb::ReportStandbyRequest* request,
                                                     metapb::ReportStandbyReply*) {
  return RunOn(parts_.short_calls, context,
               [this, request](SteadyTime) { return parts_.operations.ReportStandby(*request); });
}

grpc::ServerUnaryReactor* MetaService::ReportProxy(grpc::CallbackServerContext* context,
                                                   const metapb::ReportProxyRequest* request,
                                                   metapb::ReportProxyReply* reply) {
  return RunOn(parts_.short_calls, context, [this, request, reply](SteadyTime) {
    return parts_.operations.ReportProxy(*request, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::TransferLeader(grpc::CallbackServerContext* context,
                                                      const metapb::TransferLeaderRequest* request,
                                                      metapb::TransferLeaderReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) {
    return parts_.operations.TransferLeader(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::Cordon(grpc::CallbackServerContext* context,
                                              const metapb::CordonRequest* request,
                                              metapb::CordonReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) {
    return parts_.operations.Cordon(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::Uncordon(grpc::CallbackServerContext* context,
                                                const metapb::UncordonRequest* request,
                                                metapb::UncordonReply*) {
  return RunOn(parts_.long_calls, context, [this, request](SteadyTime deadline) {
    return parts_.operations.Uncordon(*request, deadline);
  });
}

grpc::ServerUnaryReactor* MetaService::ChangeMembers(grpc::CallbackServerContext* context,
                                                     const memberpb::ChangeMembersRequest* request,
                                                     memberpb::ChangeMembersReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.ChangeMembers(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::ListMembers(grpc::CallbackServerContext* context,
                                                   const memberpb::ListMembersRequest* request,
                                                   memberpb::ListMembersReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.ListMembers(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::Report(grpc::CallbackServerContext* context,
                                              const metapb::ReportRequest* request,
                                              metapb::ReportReply* reply) {
  return RunOn(parts_.short_calls, context, [this, request, reply](SteadyTime deadline) {
    const auto version = parts_.operations.Report(*request, deadline);
    if (!version.ok()) return version.status();
    reply->set_catalog_version(*version);
    parts_.relocation.NoteReport(request->gid());
    return absl::OkStatus();
  });
}

grpc::ServerUnaryReactor* MetaService::ListUsers(grpc::CallbackServerContext* context,
                                                 const metapb::ListUsersRequest* request,
                                                 metapb::UsersReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.ListUsers(*request, deadline, reply);
  });
}

grpc::ServerUnaryReactor* MetaService::ChangeUsers(grpc::CallbackServerContext* context,
                                                   const metapb::ChangeUsersRequest* request,
                                                   metapb::UsersReply* reply) {
  return RunOn(parts_.long_calls, context, [this, request, reply](SteadyTime deadline) {
    return parts_.operations.ChangeUsers(*request, deadline, reply);
  });
}

grpc::ServerBidiReactor<metapb::ConfirmUsersRequest, metapb::ConfirmUsersReply>*
MetaService::ConfirmUsers(grpc::CallbackServerContext* context) {
  return ConfirmStream::Start(parts_.operations, *context);
}

grpc::ServerUnaryReactor* MetaService::Query(grpc::CallbackServerContext* context,
                                             const metapb::QueryRequest* request,
                                             metapb::QueryReply* reply) {
  parts_.address_check.NoteCall(*context);
  return RunOn(parts_.short_calls, context, [this, request, reply](SteadyTime deadline) {
    return FillQuery(*request, deadline, reply);
  });
}

grpc::ServerWriteReactor<metapb::WatchReply>* MetaService::Watch(
    grpc::CallbackServerContext* context, const metapb::WatchRequest* request) {
  parts_.address_check.NoteCall(*context);
  return WatchStream::Start(parts_.hub, feed_, *request);
}

absl::Status MetaService::FillQuery(const metapb::QueryRequest& request, SteadyTime deadline,
                                    metapb::QueryReply* reply) {
  KDB_RETURN_IF_ERROR(parts_.hub.stopped());
  if (parts_.log.IsLeader()) KDB_RETURN_IF_ERROR(parts_.log.Barrier(deadline));
  const absl::Status replayed = parts_.log.CheckReplayed();  // the state below is no older
  StatePtr state = parts_.hub.Latest();
  if (state == nullptr) return absl::UnavailableError("this meta server is not bootstrapped");
  KDB_RETURN_IF_ERROR(rpc::CheckCluster(state->catalog().cluster_id(), request.cluster_id()));
  KDB_RETURN_IF_ERROR(CheckHasCatalog(*state));
  // A restarted or new member goes through old catalogs first, perhaps from the empty one on.
  KDB_RETURN_IF_ERROR(replayed);
  const auto& members = state->catalog().meta().members();
  if (std::ranges::count(members, parts_.log.self(), &catalog::Member::id) == 0) {
    return absl::UnavailableError(
        "this meta server is still catching up, or was removed: ask another one");
  }
  const CatalogLog::Leadership leadership = parts_.log.leadership();
  *reply->mutable_catalog() = state->catalog();
  catalog::Group* meta = reply->mutable_catalog()->mutable_meta();
  // Known to every member by Raft itself: not in the log.
  meta->set_leader(leadership.leader);
  meta->set_leader_term(leadership.term);
  std::vector<bool> running =
      parts_.probe.Running({meta->members().begin(), meta->members().end()});
  for (int i = 0; i < meta->members_size(); ++i) {
    metapb::MetaServer* server = reply->add_servers();
    server->set_id(meta->members(i).id());
    server->set_address(meta->members(i).address());
    server->set_running(running[i]);
    // A leader that does not answer is none for the reader.
    server->set_leader(running[i] && meta->members(i).id() == leadership.leader);
  }
  return absl::OkStatus();
}

}  // namespace kdb::meta
