#include "pkg/rpc/meta_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <type_traits>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/rpc/audit.h"
#include "pkg/rpc/channel.h"
#include "proto/rescue.grpc.pb.h"

namespace kdb::rpc {
namespace {

constexpr size_t kMaxConnections = 16;
// To connect; then another server is tried as well.
constexpr std::chrono::milliseconds kHeadStart{250};
// Between tries of servers that are not connected. They cost nothing: gRPC connects at its own
// pace.
constexpr std::chrono::milliseconds kMaxConnectBackoff{100};
// Hints followed without a pause: during an election servers may point at each other.
constexpr int kFreeHints = 2;

bool MayRetry(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kResourceExhausted:
    case absl::StatusCode::kCancelled:  // by the server, which is stopping
    case absl::StatusCode::kInternal:   // gRPC's words for a connection
    case absl::StatusCode::kUnknown:    // that broke in the middle
      return true;
    default:
      return false;
  }
}

bool HasGroup(const catalog::Catalog& catalog, uint64_t gid) {
  const auto& groups = catalog.groups();
  return std::any_of(groups.begin(), groups.end(), [gid](const auto& g) { return g.gid() == gid; });
}

absl::Status Cancelled() { return absl::CancelledError("the call to meta was cancelled"); }

// Waits for the steps of a stream, one at a time. Unlike gRPC's blocking streams, it gives each
// step a time limit, because keepalive takes 15 s to notice a dead server.
class StreamSteps {
 public:
  StreamSteps(grpc::ClientContext& context, std::chrono::milliseconds patience)
      : context_(context), patience_(patience) {}

  grpc::CompletionQueue& queue() { return queue_; }
  // Returns whether the step succeeded. It cancels a stream whose step is late.
  bool Await() {
    void* tag = nullptr;
    bool ok = false;
    const auto until = std::chrono::system_clock::now() + patience_;
    if (queue_.AsyncNext(&tag, &ok, until) == grpc::CompletionQueue::GOT_EVENT) return ok;
    context_.TryCancel();
    queue_.Next(&tag, &ok);
    return false;
  }

 private:
  grpc::ClientContext& context_;
  const std::chrono::milliseconds patience_;
  grpc::CompletionQueue queue_;
};

}  // namespace

std::vector<std::string> MetaServersOf(const catalog::Catalog& catalog) {
  std::vector<std::string> servers;
  for (const catalog::Member& member : catalog.meta().members()) {
    servers.push_back(member.address());
  }
  return servers;
}

std::vector<std::string> WithLearned(std::vector<std::string> seeds,
                                     const std::vector<std::string>& learned) {
  for (const std::string& server : learned) {
    if (std::find(seeds.begin(), seeds.end(), server) == seeds.end()) seeds.push_back(server);
  }
  return seeds;
}

MetaClient::MetaClient(MetaClientOptions options, Random random)
    : options_(std::move(options)),
      connections_("meta", kMaxConnections, options_.tls),
      random_(random) {
  KDB_CHECK(!options_.seeds.empty(), "a meta client needs a seed");
  MutexLock lock(mu_);
  cluster_id_ = options_.cluster_id;
  servers_ = options_.seeds;
  // Clients start at different servers.
  next_ = random_.Uniform(servers_.size());
  present_ = servers_[next_];
}

absl::StatusOr<std::string> MetaClient::Bootstrap(const std::vector<std::string>& addresses,
                                                  Timeout timeout) {
  metapb::BootstrapRequest request;
  request.mutable_addresses()->Assign(addresses.begin(), addresses.end());
  return Bootstrap(request, timeout);
}

absl::StatusOr<std::string> MetaClient::Bootstrap(const metapb::BootstrapRequest& request,
                                                  Timeout timeout) {
  KDB_ASSIGN_OR_RETURN(auto reply, (Run<metapb::BootstrapRequest, metapb::BootstrapReply>(
                                       &Stub::Bootstrap, request, timeout)));
  return reply.cluster_id();
}

absl::Status MetaClient::Register(uint64_t gid, const std::vector<std::string>& addresses,
                                  Timeout timeout) {
  metapb::RegisterRequest request;
  request.set_gid(gid);
  request.mutable_addresses()->Assign(addresses.begin(), addresses.end());
  return Run<metapb::RegisterRequest, metapb::RegisterReply>(&Stub::Register, request, timeout)
      .status();
}

absl::Status MetaClient::Join(uint64_t gid, const std::vector<std::string>& addresses,
                              Timeout timeout) {
  metapb::JoinRequest request;
  request.set_gid(gid);
  request.mutable_addresses()->Assign(addresses.begin(), addresses.end());
  return Run<metapb::JoinRequest, metapb::JoinReply>(&Stub::Join, request, timeout).status();
}

absl::Status MetaClient::Leave(uint64_t gid, Timeout timeout) {
  const Clock::time_point deadline = Clock::now() + timeout;
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply before, Query(timeout));
  metapb::LeaveRequest request;
  request.set_gid(gid);
  const absl::Status status =
      Run<metapb::LeaveRequest, metapb::LeaveReply>(
          &Stub::Leave, request, std::chrono::ceil<Timeout>(deadline - Clock::now()))
          .status();
  // It was there, so it has left and the answer was lost: meta remembers only groups that had
  // joined.
  return absl::IsNotFound(status) && HasGroup(before.catalog(), gid) ? absl::OkStatus() : status;
}

absl::Status MetaClient::Move(uint64_t gid, const std::vector<uint32_t>& slots, Timeout timeout) {
  metapb::MoveRequest request;
  request.set_gid(gid);
  request.mutable_slots()->Assign(slots.begin(), slots.end());
  return Run<metapb::MoveRequest, metapb::MoveReply>(&Stub::Move, request, timeout).status();
}

absl::Status MetaClient::SetGroups(const std::vector<uint64_t>& gids, Timeout timeout,
                                   metapb::SetGroupsReply* reply) {
  metapb::SetGroupsRequest request;
  request.mutable_gids()->Assign(gids.begin(), gids.end());
  const absl::StatusOr<metapb::SetGroupsReply> answer = Run(&Stub::SetGroups, request, timeout);
  if (answer.ok() && reply != nullptr) *reply = *answer;
  return answer.status();
}

absl::StatusOr<metapb::Plan> MetaClient::PlanGroups(const std::vector<uint64_t>& gids,
                                                    Timeout timeout) {
  metapb::SetGroupsRequest request;
  request.mutable_gids()->Assign(gids.begin(), gids.end());
  return Run(&Stub::PlanGroups, request, timeout);
}

absl::Status MetaClient::SetBalance(const metapb::SetBalanceRequest& request, Timeout timeout) {
  return Run(&Stub::SetBalance, request, timeout).status();
}

absl::StatusOr<metapb::CancelMovesReply> MetaClient::CancelMoves(uint64_t index, Timeout timeout) {
  metapb::CancelMovesRequest request;
  request.set_index(index);
  return Run(&Stub::CancelMoves, request, timeout);
}

absl::StatusOr<metapb::ListMovesReply> MetaClient::ListMoves(Timeout timeout) {
  return Run(&Stub::ListMoves, metapb::ListMovesRequest(), timeout);
}

absl::StatusOr<metapb::ListWeightsReply> MetaClient::ListWeights(bool slot_stats, Timeout timeout) {
  metapb::ListWeightsRequest request;
  request.set_slot_stats(slot_stats);
  return Run(&Stub::ListWeights, request, timeout);
}

absl::StatusOr<metapb::ListCrossSlotReply> MetaClient::ListCrossSlot(Timeout timeout) {
  return Run(&Stub::ListCrossSlot, metapb::ListCrossSlotRequest(), timeout);
}

absl::Status MetaClient::FinalizeUpgrade(Timeout timeout, const shard::FeatureVersions& release) {
  metapb::FinalizeUpgradeRequest request;
  request.set_target_level(release.meta);
  return Run(&Stub::FinalizeUpgrade, request, timeout).status();
}

absl::Status MetaClient::ForgetCommands(const std::vector<std::string>& commands, Timeout timeout) {
  metapb::ForgetCommandsRequest request;
  request.mutable_commands()->Assign(commands.begin(), commands.end());
  return Run(&Stub::ForgetCommands, request, timeout).status();
}

absl::Status MetaClient::ReportBackup(const metapb::ReportBackupRequest& request, Timeout timeout) {
  return Run(&Stub::ReportBackup, request, timeout).status();
}

absl::StatusOr<catalog::Catalog> MetaClient::ChangeRole(const catalog::RoleStep& step,
                                                        Timeout timeout) {
  metapb::ChangeRoleRequest request;
  *request.mutable_step() = step;
  absl::StatusOr<metapb::ChangeRoleReply> reply = Run(&Stub::ChangeRole, request, timeout);
  if (!reply.ok()) return reply.status();
  return std::move(*reply->mutable_catalog());
}

absl::Status MetaClient::ReportArchive(Timeout timeout) {
  return Run(&Stub::ReportArchive, metapb::ReportArchiveRequest(), timeout).status();
}

absl::Status MetaClient::ReportStandby(const metapb::StandbyProgress& progress, Timeout timeout) {
  metapb::ReportStandbyRequest request;
  *request.mutable_progress() = progress;
  return Run(&Stub::ReportStandby, request, timeout).status();
}

absl::Status MetaClient::TransferLeader(uint64_t gid, uint64_t target, Timeout timeout) {
  metapb::TransferLeaderRequest request;
  request.set_gid(gid);
  request.set_target(target);
  return Run<metapb::TransferLeaderRequest, metapb::TransferLeaderReply>(&Stub::TransferLeader,
                                                                         request, timeout)
      .status();
}

absl::Status MetaClient::Cordon(const metapb::CordonRequest& request, Timeout timeout) {
  return Run<metapb::CordonRequest, metapb::CordonReply>(&Stub::Cordon, request, timeout).status();
}

absl::Status MetaClient::Uncordon(const metapb::UncordonRequest& request, Timeout timeout) {
  return Run<metapb::UncordonRequest, metapb::UncordonReply>(&Stub::Uncordon, request, timeout)
      .status();
}

absl::StatusOr<memberpb::ChangeMembersReply> MetaClient::ChangeMembers(
    const memberpb::ChangeMembersRequest& request, Timeout timeout) {
  return Run<memberpb::ChangeMembersRequest, memberpb::ChangeMembersReply>(&Stub::ChangeMembers,
                                                                           request, timeout);
}

absl::StatusOr<memberpb::ListMembersReply> MetaClient::ListMembers(
    const memberpb::ListMembersRequest& request, Timeout timeout) {
  return Run<memberpb::ListMembersRequest, memberpb::ListMembersReply>(&Stub::ListMembers, request,
                                                                       timeout);
}

absl::StatusOr<metapb::UsersReply> MetaClient::ListUsers(Timeout timeout) {
  return Run(&Stub::ListUsers, metapb::ListUsersRequest(), timeout);
}

absl::StatusOr<metapb::UsersReply> MetaClient::ChangeUsers(
    const metapb::ChangeUsersRequest& request, Timeout timeout) {
  return Run(&Stub::ChangeUsers, request, timeout);
}

absl::Status MetaClient::ConfirmUsers(NextConfirmation next, Timeout patience) {
  const std::shared_ptr<const Server> server = connections_.To(Present());
  CallContext context(calls_, std::chrono::years(1));
  StreamSteps steps(context, patience);
  const auto stream = server->stub->AsyncConfirmUsers(&context, &steps.queue(), &steps);
  metapb::ConfirmUsersReply reply;
  bool ended = false;
  while (steps.Await()) {
    const std::optional<metapb::ConfirmUsersRequest> request = next(reply);
    ended = !request.has_value();
    if (ended) break;
    stream->Write(*request, &steps);
    if (!steps.Await()) break;
    stream->Read(&reply, &steps);
  }
  if (ended) context.TryCancel();
  grpc::Status status;
  stream->Finish(&status, &steps);
  steps.Await();
  if (ended) return absl::OkStatus();
  connections_.Doubt(server->address);
  if (const std::string hint = LeaderHint(context); !hint.empty()) {
    Follow(hint);
  } else if (Present() == server->address) {
    NextServer();
  }
  return status.ok() ? absl::UnavailableError("meta has ended the stream") : FromGrpc(status);
}

absl::StatusOr<metapb::QueryReply> MetaClient::Query(Timeout timeout) {
  return Run<metapb::QueryRequest, metapb::QueryReply>(&Stub::Query, {}, timeout);
}

absl::StatusOr<metapb::ReportReply> MetaClient::Report(const metapb::ReportRequest& request,
                                                       Timeout timeout) {
  return Run<metapb::ReportRequest, metapb::ReportReply>(&Stub::Report, request, timeout);
}

absl::StatusOr<metapb::ReportProxyReply> MetaClient::ReportProxy(
    const metapb::ReportProxyRequest& request, Timeout timeout) {
  return Run(&Stub::ReportProxy, request, timeout);
}

absl::StatusOr<rescuepb::SurveyReply> MetaClient::SurveyRescue(Timeout timeout) {
  return Run(&rescuepb::Rescue::Stub::Survey, rescuepb::SurveyRequest(), timeout);
}

absl::StatusOr<rescuepb::StepReply> MetaClient::StepRescue(const catalog::RescueStep& step,
                                                           Timeout timeout) {
  rescuepb::StepRequest request;
  *request.mutable_step() = step;
  return Run(&rescuepb::Rescue::Stub::Step, request, timeout);
}

void MetaClient::Learn(const std::vector<std::string>& servers, const std::string& cluster_id) {
  MutexLock lock(mu_);
  servers_ = WithLearned(options_.seeds, servers);
  if (cluster_id_.empty()) cluster_id_ = cluster_id;
}

void MetaClient::Cancel() {
  calls_.Cancel();
  MutexLock lock(mu_);
  cancelled_ = true;
  cancel_cv_.NotifyAll();
}

template <typename Request, typename Reply, typename AnyStub>
absl::StatusOr<Reply> MetaClient::Run(grpc::Status (AnyStub::*method)(grpc::ClientContext*,
                                                                      const Request&, Reply*),
                                      Request request, Timeout timeout) {
  const Clock::time_point deadline = Clock::now() + timeout;
  if (options_.needs_floor && !at_floor_) {
    KDB_RETURN_IF_ERROR(CheckFloor(timeout, deadline));
    at_floor_ = true;
  }
  return TryUntil(method, std::move(request), timeout, deadline);
}

// A feature version never falls, so any server can prove the floor. Only the leader can disprove
// it, because the others may not have applied the raise yet.
absl::Status MetaClient::CheckFloor(Timeout timeout, Clock::time_point deadline) {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply any,
                       TryUntil(&Stub::Query, metapb::QueryRequest(), timeout, deadline));
  absl::Status floor = shard::CheckFloor(0, any.catalog().apply_level());
  if (floor.ok()) return floor;
  const absl::StatusOr<metapb::ListMovesReply> leader =
      TryUntil(&Stub::ListMoves, metapb::ListMovesRequest(), timeout, deadline);
  if (leader.ok()) return shard::CheckFloor(0, leader->catalog().apply_level());
  return absl::IsUnimplemented(leader.status()) ? floor : leader.status();
}

template <typename Request, typename Reply, typename AnyStub>
absl::StatusOr<Reply> MetaClient::TryUntil(grpc::Status (AnyStub::*method)(grpc::ClientContext*,
                                                                           const Request&, Reply*),
                                           Request request, Timeout timeout,
                                           Clock::time_point deadline) {
  std::string cluster_id;
  // Bootstrap's has none: it makes the cluster.
  if constexpr (requires { request.cluster_id(); }) {
    if (request.cluster_id().empty()) request.set_cluster_id(ClusterId());
    cluster_id = request.cluster_id();
  }
  Clock::time_point connected = Clock::now();  // the last time that a server was
  int hints = 0;
  size_t strangers = 0;  // in a row
  for (int failures = 1;; ++failures) {
    Reply reply;
    std::string hint;
    const std::shared_ptr<const Server> server = connections_.To(Present());
    absl::Status status = Try(*server, method, request, deadline, &reply, &hint);
    if (status.ok()) return reply;
    connections_.Doubt(server->address);
    if (MayRetry(status)) {
      strangers = 0;  // this one may be the cluster's
    } else if (hint.empty() && (!IsStranger(*server, status, cluster_id, deadline) ||
                                ++strangers >= CountServers())) {
      return status;
    }
    const bool reached = !IsUnreachable(status);
    if (reached) connected = Clock::now();
    if (Clock::now() - connected >= options_.connect) return status;
    if (hint.empty()) {
      NextServer();
    } else {
      Follow(hint);
    }
    const bool free = !hint.empty() && ++hints <= kFreeHints;
    const auto backoff = Backoff(failures, reached ? options_.max_backoff : kMaxConnectBackoff);
    if (!free && !Pause(backoff, deadline)) return Cancelled();
    if (Clock::now() >= deadline) {
      return absl::DeadlineExceededError(
          fmt::format("not done within {} ms: {}", timeout.count(),
                      std::string_view(status.message().data(), status.message().size())));
    }
  }
}

template <typename Request, typename Reply, typename AnyStub>
absl::Status MetaClient::Try(const Server& server,
                             grpc::Status (AnyStub::*method)(grpc::ClientContext*, const Request&,
                                                             Reply*),
                             const Request& request, Clock::time_point deadline, Reply* reply,
                             std::string* hint) {
  const auto left = [&](Clock::duration limit) {
    return std::clamp(deadline - Clock::now(), Clock::duration::zero(), limit);
  };
  if (!AwaitAttempt(*server.channel, std::chrono::system_clock::now() + left(kHeadStart))) {
    return Unreachable(server.address, "no answer yet");
  }
  CallContext context(calls_, left(options_.attempt));
  if (options_.from_proxy) context.AddMetadata(kFromProxyMetadata, "1");
  grpc::Status status;
  if constexpr (std::is_same_v<AnyStub, Stub>) {
    status = (server.stub.get()->*method)(&context, request, reply);
  } else {
    AnyStub stub(server.channel);
    status = (stub.*method)(&context, request, reply);
  }
  if (status.error_code() == grpc::StatusCode::FAILED_PRECONDITION) *hint = LeaderHint(context);
  return FromGrpc(status);
}

bool MetaClient::IsStranger(const Server& server, const absl::Status& refusal,
                            const std::string& cluster_id, Clock::time_point deadline) {
  if (absl::IsUnimplemented(refusal)) return true;
  if (!absl::IsFailedPrecondition(refusal) || cluster_id.empty()) return false;
  // The code has other reasons, too; a query is refused for this one alone.
  metapb::QueryRequest request;
  request.set_cluster_id(cluster_id);
  metapb::QueryReply reply;
  std::string hint;
  return !Try(server, &Stub::Query, request, deadline, &reply, &hint).ok();
}

std::string MetaClient::Present() {
  MutexLock lock(mu_);
  return present_;
}

std::string MetaClient::ClusterId() {
  MutexLock lock(mu_);
  return cluster_id_;
}

size_t MetaClient::CountServers() {
  MutexLock lock(mu_);
  return servers_.size();
}

void MetaClient::Follow(const std::string& address) {
  MutexLock lock(mu_);
  present_ = address;
}

void MetaClient::NextServer() {
  MutexLock lock(mu_);
  next_ = (next_ + 1) % servers_.size();
  present_ = servers_[next_];
}

bool MetaClient::Pause(Clock::duration pause, Clock::time_point deadline) {
  const Clock::time_point until = std::min(deadline, Clock::now() + pause);
  MutexLock lock(mu_);
  while (!cancelled_ && Clock::now() < until) cancel_cv_.WaitUntil(mu_, until);
  return !cancelled_;
}

MetaClient::Clock::duration MetaClient::Backoff(int failures, std::chrono::milliseconds limit) {
  // A round over all servers is free of growth: one of them leads, most of the time.
  MutexLock lock(mu_);
  int rounds = failures / static_cast<int>(servers_.size());
  auto bound = options_.min_backoff * (1 << std::min(rounds, 10));
  bound = std::min<std::chrono::milliseconds>(bound, limit);
  return std::chrono::microseconds(bound.count() * (500 + random_.Uniform(501)));
}

}  // namespace kdb::rpc
