// The calls that change the catalog, as they run on the leader: each logs its intent, and then
// waits until the reconciler has carried it out.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/meta/balance/spread.h"
#include "pkg/meta/catalog_log.h"
#include "pkg/meta/reconciler.h"
#include "pkg/meta/users/confirmations.h"
#include "pkg/rpc/admin_calls.h"
#include "proto/meta.pb.h"
#include "proto/rescue.pb.h"

namespace kdb::meta {

struct OperationsOptions {
  // A call waits this long for newer reports before it refuses because of a report. A group that
  // has just joined, or was just upgraded, needs a moment to raise its level and to say so.
  std::chrono::milliseconds await_reports{2500};
  // A change of users waits this long for the proxies. A new leader needs as long to hear them all.
  std::chrono::milliseconds await_proxies{2000};
};

// Thread-safe. Calls block until `deadline` at most and may be repeated: what is so already is OK
// and changes nothing. On a server that does not lead: NotLeader. UNAVAILABLE: not done in time,
// with what it waited for; it goes on.
class Operations {
 public:
  // All references outlive the object.
  Operations(const OperationsOptions& options, CatalogLog& log, StateHub& hub, Reports& reports,
             Reconciler& reconciler, rpc::AdminCalls& admin, const Clock& clock);

  absl::Status Register(const metapb::RegisterRequest& request, SteadyTime deadline);
  absl::Status Join(const metapb::JoinRequest& request, SteadyTime deadline);
  absl::Status Leave(const metapb::LeaveRequest& request, SteadyTime deadline);
  absl::Status Move(const metapb::MoveRequest& request, SteadyTime deadline);
  absl::Status CancelMoves(const metapb::CancelMovesRequest& request, SteadyTime deadline,
                           metapb::CancelMovesReply* reply);
  absl::Status ListMoves(const metapb::ListMovesRequest& request, SteadyTime deadline,
                         metapb::ListMovesReply* reply);
  absl::Status ListWeights(const metapb::ListWeightsRequest& request, SteadyTime deadline,
                           metapb::ListWeightsReply* reply);
  absl::Status ListCrossSlot(const metapb::ListCrossSlotRequest& request, SteadyTime deadline,
                             metapb::ListCrossSlotReply* reply);
  absl::Status ForgetCommands(const metapb::ForgetCommandsRequest& request, SteadyTime deadline);
  absl::Status TransferLeader(const metapb::TransferLeaderRequest& request, SteadyTime deadline);
  // Errors as proto/meta.proto says.
  absl::Status FinalizeUpgrade(const metapb::FinalizeUpgradeRequest& request, SteadyTime deadline);
  absl::Status Cordon(const metapb::CordonRequest& request, SteadyTime deadline);
  absl::Status Uncordon(const metapb::UncordonRequest& request, SteadyTime deadline);
  // Handed on to the group's leader, with its errors (proto/member.proto).
  absl::Status ChangeMembers(const memberpb::ChangeMembersRequest& request, SteadyTime deadline,
                             memberpb::ChangeMembersReply* reply);
  absl::Status ListMembers(const memberpb::ListMembersRequest& request, SteadyTime deadline,
                           memberpb::ListMembersReply* reply);
  // These three are in balance/operations_balance.cc.
  absl::Status SetGroups(const metapb::SetGroupsRequest& request, SteadyTime deadline,
                         metapb::SetGroupsReply* reply = nullptr);
  absl::Status PlanGroups(const metapb::SetGroupsRequest& request, SteadyTime deadline,
                          metapb::Plan* reply);
  absl::Status SetBalance(const metapb::SetBalanceRequest& request, SteadyTime deadline);
  // These five are in users/operations_users.cc. The last three serve a stream of ConfirmUsers, and
  // do not block.
  absl::Status ListUsers(const metapb::ListUsersRequest& request, SteadyTime deadline,
                         metapb::UsersReply* reply);
  absl::Status ChangeUsers(const metapb::ChangeUsersRequest& request, SteadyTime deadline,
                           metapb::UsersReply* reply);
  uint64_t OpenConfirmations();
  absl::Status ConfirmUsers(uint64_t stream, const metapb::ConfirmUsersRequest& request,
                            metapb::ConfirmUsersReply* reply);
  void CloseConfirmations(uint64_t stream);
  // These three are in role/operations_role.cc.
  absl::Status ChangeRole(const metapb::ChangeRoleRequest& request, SteadyTime deadline,
                          metapb::ChangeRoleReply* reply);
  absl::Status ReportArchive(const metapb::ReportArchiveRequest& request);
  absl::Status ReportStandby(const metapb::ReportStandbyRequest& request);
  // These two are in rescue/operations_rescue.cc.
  absl::Status SurveyRescue(const rescuepb::SurveyRequest& request, SteadyTime deadline,
                            rescuepb::SurveyReply* reply);
  absl::Status StepRescue(const rescuepb::StepRequest& request, SteadyTime deadline,
                          rescuepb::StepReply* reply);
  // The catalog's version.
  absl::StatusOr<uint64_t> Report(const metapb::ReportRequest& request, SteadyTime deadline);
  absl::Status ReportProxy(const metapb::ReportProxyRequest& request,
                           metapb::ReportProxyReply* reply);
  absl::Status ReportBackup(const metapb::ReportBackupRequest& request, SteadyTime deadline);
  // Returns the catalog's version. Errors as proto/recovery.proto says.
  absl::StatusOr<uint64_t> Recover(const catalog::Catalog& catalog, uint64_t index_base,
                                   SteadyTime deadline);

 private:
  // How every call begins: this server leads the cluster that is meant (empty: any), and has a
  // catalog.
  absl::Status Admit(const std::string& cluster_id) const;
  absl::Status AdmitUnless(const absl::Status& stopped, const std::string& cluster_id) const;
  // Admits the call; the state has all that was decided before it.
  absl::StatusOr<StatePtr> Fresh(const std::string& cluster_id, SteadyTime deadline);
  // What is left until `deadline`, but no more than `timeout`.
  std::chrono::milliseconds Within(std::chrono::milliseconds timeout, SteadyTime deadline) const;
  absl::Status RegisterServers(uint64_t gid, const std::vector<std::string>& addresses,
                               SteadyTime deadline);
  absl::Status DecideBirth(uint64_t gid, SteadyTime deadline);
  // Where the group's members are, the one that is said to lead first. NOT_FOUND,
  // FAILED_PRECONDITION: it has none.
  absl::StatusOr<std::vector<std::string>> MembersOf(const metalog::State& state,
                                                     uint64_t gid) const;
  // Waits while this server leads; a time-out says what troubles the group.
  absl::Status WaitForGroup(uint64_t gid, SteadyTime deadline, const char* what,
                            absl::FunctionRef<bool(const metalog::State&)> condition);
  // Checks the list, waits a moment for new reports, and plans.
  absl::StatusOr<Spread> Weigh(const metapb::SetGroupsRequest& request, SteadyTime deadline);

  // These are in operations_moves.cc.
  absl::Status StartMoves(const metalog::State& state, const metapb::MoveRequest& request,
                          SteadyTime deadline);
  // Returns the last result of `check`, which is repeated for each report while it fails.
  absl::Status AwaitReports(SteadyTime deadline, absl::FunctionRef<absl::Status()> check);
  absl::Status LogMoved(const metapb::ReportRequest& request, SteadyTime deadline);

  // Waits briefly until every serving proxy enforces the users of this version of the catalog.
  absl::Status AwaitProxies(uint64_t version, SteadyTime deadline);

  const OperationsOptions options_;
  CatalogLog& log_;
  StateHub& hub_;
  Reports& reports_;
  Reconciler& reconciler_;
  rpc::AdminCalls& admin_;
  const Clock& clock_;
  UserConfirmations confirmations_{clock_};
};

}  // namespace kdb::meta
