// Calls the meta group: tries its servers in turn, follows the leader hints of those that do not
// lead, backs off, and gives up at the caller's deadline. Every call of the Meta service is
// idempotent, so a call is tried again whenever its outcome is not known. An address is no
// identity: who turns out to be another cluster's server, or another program, is left for the next;
// its refusal counts when all say so.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/rpc/call_group.h"
#include "pkg/rpc/connections.h"
#include "pkg/shard/feature_versions.h"
#include "proto/meta.grpc.pb.h"
#include "proto/rescue.pb.h"

namespace kdb::rpc {

// Where the meta servers are, as a catalog says.
std::vector<std::string> MetaServersOf(const catalog::Catalog& catalog);

// The seeds, then those of `learned` that are new.
std::vector<std::string> WithLearned(std::vector<std::string> seeds,
                                     const std::vector<std::string>& learned);

struct MetaClientOptions {
  std::vector<std::string> seeds;           // host:port of meta servers, at least one
  std::string cluster_id = {};              // servers of another refuse calls; empty: not checked
  std::chrono::milliseconds attempt{4000};  // a server that is silent for so long is left
  std::chrono::milliseconds connect = std::chrono::hours(24);  // to any server, at most
  std::chrono::milliseconds min_backoff{20};
  std::chrono::milliseconds max_backoff{1000};
  tls::Policy tls = {};
  bool from_proxy = false;  // see audit.h
  // Calls fail with the error of shard::CheckFloor, and are not sent, while the cluster is below
  // the floor. Once it has been seen at the floor, the client does not ask again.
  bool needs_floor = false;
};

// Thread-safe; calls block. Errors beside the service's own: DEADLINE_EXCEEDED: `timeout` passed;
// the outcome is not known, and the message has the last error of a server. UNAVAILABLE: no server
// could be reached within `connect`. CANCELLED: Cancel was called. All calls must have returned
// before the client is destroyed.
class MetaClient {
 public:
  using Timeout = std::chrono::milliseconds;

  MetaClient(MetaClientOptions options, Random random);

  // Any server may be asked: the first of `addresses` decides. Returns the cluster id.
  absl::StatusOr<std::string> Bootstrap(const std::vector<std::string>& addresses, Timeout timeout);
  absl::StatusOr<std::string> Bootstrap(const metapb::BootstrapRequest& request, Timeout timeout);
  absl::Status Register(uint64_t gid, const std::vector<std::string>& addresses, Timeout timeout);
  // Returns when the group has a leader.
  absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses, Timeout timeout);
  absl::Status Leave(uint64_t gid, Timeout timeout);
  // Returns when the group serves the slots that had no owner, and a move of the others is logged.
  absl::Status Move(uint64_t gid, const std::vector<uint32_t>& slots, Timeout timeout);
  // These are described in proto/meta.proto.
  absl::Status SetGroups(const std::vector<uint64_t>& gids, Timeout timeout,
                         metapb::SetGroupsReply* reply = nullptr);
  absl::StatusOr<metapb::Plan> PlanGroups(const std::vector<uint64_t>& gids, Timeout timeout);
  absl::Status SetBalance(const metapb::SetBalanceRequest& request, Timeout timeout);
  absl::StatusOr<metapb::CancelMovesReply> CancelMoves(uint64_t index, Timeout timeout);
  absl::StatusOr<metapb::ListMovesReply> ListMoves(Timeout timeout);
  absl::StatusOr<metapb::ListWeightsReply> ListWeights(bool slot_stats, Timeout timeout);
  absl::StatusOr<metapb::ListCrossSlotReply> ListCrossSlot(Timeout timeout);
  absl::Status ForgetCommands(const std::vector<std::string>& commands, Timeout timeout);
  // Meta rises no further than to `release`.
  absl::Status FinalizeUpgrade(Timeout timeout,
                               const shard::FeatureVersions& release = shard::kFinalized);
  // gid 0: the meta group. `target`: a member's Raft id.
  absl::Status TransferLeader(uint64_t gid, uint64_t target, Timeout timeout);
  // Errors as proto/meta.proto says.
  absl::Status Cordon(const metapb::CordonRequest& request, Timeout timeout);
  absl::Status Uncordon(const metapb::UncordonRequest& request, Timeout timeout);
  // Errors of the group's leader, as proto/member.proto says.
  absl::StatusOr<memberpb::ChangeMembersReply> ChangeMembers(
      const memberpb::ChangeMembersRequest& request, Timeout timeout);
  absl::StatusOr<memberpb::ListMembersReply> ListMembers(
      const memberpb::ListMembersRequest& request, Timeout timeout);
  // These two are described in proto/meta.proto. EditUsers (edit_users.h) combines them.
  absl::StatusOr<metapb::UsersReply> ListUsers(Timeout timeout);
  absl::StatusOr<metapb::UsersReply> ChangeUsers(const metapb::ChangeUsersRequest& request,
                                                 Timeout timeout);
  // Opens one stream of ConfirmUsers, and sends each result of `next`, which gets the last reply
  // and may block. It returns OK when `next` has nothing, and an error when the stream fails or a
  // reply takes longer than `patience`. The next call then tries the leader, or another server.
  using NextConfirmation = absl::FunctionRef<std::optional<metapb::ConfirmUsersRequest>(
      const metapb::ConfirmUsersReply&)>;
  absl::Status ConfirmUsers(NextConfirmation next, Timeout patience);
  // Any server may answer, and a follower may be behind.
  absl::StatusOr<metapb::QueryReply> Query(Timeout timeout);
  absl::StatusOr<metapb::ReportReply> Report(const metapb::ReportRequest& request, Timeout timeout);
  absl::StatusOr<metapb::ReportProxyReply> ReportProxy(const metapb::ReportProxyRequest& request,
                                                       Timeout timeout);
  absl::Status ReportBackup(const metapb::ReportBackupRequest& request, Timeout timeout);
  // These three are described in proto/meta.proto. ChangeRole returns a catalog that has the step.
  absl::StatusOr<catalog::Catalog> ChangeRole(const catalog::RoleStep& step, Timeout timeout);
  absl::Status ReportArchive(Timeout timeout);
  absl::Status ReportStandby(const metapb::StandbyProgress& progress, Timeout timeout);
  // These two are described in proto/rescue.proto.
  absl::StatusOr<rescuepb::SurveyReply> SurveyRescue(Timeout timeout);
  absl::StatusOr<rescuepb::StepReply> StepRescue(const catalog::RescueStep& step, Timeout timeout);

  // Beside the seeds, these servers are tried from now on. Calls are for this cluster, unless one
  // was named before.
  void Learn(const std::vector<std::string>& servers, const std::string& cluster_id = {});
  // Ends calls under way and all later ones with CANCELLED.
  void Cancel();

 private:
  using Clock = std::chrono::steady_clock;
  using Stub = metapb::Meta::Stub;
  using Server = Connections<metapb::Meta>::Connection;

  // A request that names no cluster is for cluster_id_. `AnyStub` is of a service of meta servers.
  template <typename Request, typename Reply, typename AnyStub>
  absl::StatusOr<Reply> Run(grpc::Status (AnyStub::*method)(grpc::ClientContext*, const Request&,
                                                            Reply*),
                            Request request, Timeout timeout);
  absl::Status CheckFloor(Timeout timeout, Clock::time_point deadline);
  // Run without that check. `timeout` is only for the error's text.
  template <typename Request, typename Reply, typename AnyStub>
  absl::StatusOr<Reply> TryUntil(grpc::Status (AnyStub::*method)(grpc::ClientContext*,
                                                                 const Request&, Reply*),
                                 Request request, Timeout timeout, Clock::time_point deadline);
  // Makes one try at one server. `hint` gets the leader's address as that server knows it.
  template <typename Request, typename Reply, typename AnyStub>
  absl::Status Try(const Server& server,
                   grpc::Status (AnyStub::*method)(grpc::ClientContext*, const Request&, Reply*),
                   const Request& request, Clock::time_point deadline, Reply* reply,
                   std::string* hint);
  // Whether who refused a call for this cluster is none of its meta servers.
  bool IsStranger(const Server& server, const absl::Status& refusal, const std::string& cluster_id,
                  Clock::time_point deadline);

  std::string Present();
  std::string ClusterId();
  size_t CountServers();
  void Follow(const std::string& address);
  void NextServer();
  // False when cancelled meanwhile.
  bool Pause(Clock::duration pause, Clock::time_point deadline);
  Clock::duration Backoff(int failures, std::chrono::milliseconds limit);

  const MetaClientOptions options_;
  CallGroup calls_;
  Connections<metapb::Meta> connections_;
  std::atomic<bool> at_floor_ = false;

  Mutex mu_;
  CondVar cancel_cv_;
  bool cancelled_ ABSL_GUARDED_BY(mu_) = false;
  Random random_ ABSL_GUARDED_BY(mu_);
  std::string cluster_id_ ABSL_GUARDED_BY(mu_);            // empty: not known, and not checked
  std::vector<std::string> servers_ ABSL_GUARDED_BY(mu_);  // the seeds, then those learned
  size_t next_ ABSL_GUARDED_BY(mu_) = 0;
  std::string present_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::rpc
