// The calls that move slots, and those that retire groups.
#include <algorithm>
#include <set>

#include "pkg/base/status.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/moves/move_plans.h"
#include "pkg/meta/moves/move_rules.h"
#include "pkg/meta/operations.h"
#include "pkg/meta/slot_owners.h"

namespace kdb::meta {
namespace {

// No entry of the log has this index, so it marks the moves that a dry run adds.
constexpr uint64_t kDryRunIndex = UINT64_MAX;

bool AssignsAnyOf(const metalog::State& state, uint64_t gid, const std::set<uint32_t>& slots) {
  for (const metalog::Assignment& assignment : state.assignments()) {
    if (assignment.gid() != gid) continue;
    for (uint32_t slot : assignment.slots()) {
      if (slots.contains(slot)) return true;
    }
  }
  return false;
}

}  // namespace

absl::Status Operations::Leave(const metapb::LeaveRequest& request, SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  const uint64_t gid = request.gid();
  if (FindGroup(*state, gid) != nullptr) {
    KDB_RETURN_IF_ERROR(CheckMayLeave(*state, gid));
    KDB_RETURN_IF_ERROR(
        AwaitReports(deadline, [&] { return reports_.groups.CheckNoSessions(gid); }));
  }
  metalog::Command command;
  command.mutable_leave()->set_gid(gid);
  return log_.Propose(command, deadline).status();
}

absl::Status Operations::Move(const metapb::MoveRequest& request, SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  const uint64_t gid = request.gid();
  KDB_RETURN_IF_ERROR(CheckJoined(state->catalog(), gid));
  KDB_RETURN_IF_ERROR(CheckSlots(request.slots()));
  KDB_RETURN_IF_ERROR(StartMoves(*state, request, deadline));
  reconciler_.Kick();
  // A repeated call waits too: an earlier assignment may not be carried out yet.
  const std::set<uint32_t> slots(request.slots().begin(), request.slots().end());
  return WaitForGroup(gid, deadline, "does not serve the slots yet",
                      [&](const metalog::State& now) { return !AssignsAnyOf(now, gid, slots); });
}

absl::Status Operations::StartMoves(const metalog::State& state, const metapb::MoveRequest& request,
                                    SteadyTime deadline) {
  metalog::Command command;
  *command.mutable_plan_moves() = PlanOf(state, request);
  // Only the moves that this call adds need reports, so a repeated call is OK without them.
  metalog::State after = state;
  KDB_RETURN_IF_ERROR(ApplyPlanMoves(command.plan_moves(), kDryRunIndex, &after).status());
  const metalog::PlanMoves added = MovesOfPlan(after.catalog(), kDryRunIndex);
  if (added.steps().empty() && after.assignments_size() == state.assignments_size()) {
    return absl::OkStatus();
  }
  KDB_RETURN_IF_ERROR(AwaitReports(deadline, [&] { return reports_.groups.CheckPlan(added); }));
  return log_.Propose(command, deadline).status();
}

absl::Status Operations::CancelMoves(const metapb::CancelMovesRequest& request, SteadyTime deadline,
                                     metapb::CancelMovesReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  metalog::Command command;
  command.mutable_cancel_move()->set_index(request.index());
  catalog::Catalog after = state->catalog();
  if (ApplyCancelMove(command.cancel_move(), &after)) {
    KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  }
  // Moves that were cancelled before count too, so that a repeated call gives the same answer.
  for (const catalog::Move& move : after.moves()) {
    if (request.index() == 0 || move.index() == request.index()) {
      reply->set_cancelled(reply->cancelled() + 1);
    }
  }
  return absl::OkStatus();
}

absl::Status Operations::ListMoves(const metapb::ListMovesRequest& request, SteadyTime deadline,
                                   metapb::ListMovesReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  const catalog::Catalog& catalog = state->catalog();
  *reply->mutable_catalog() = catalog;
  *reply->mutable_balance() = reconciler_.balancer().Status(catalog);
  for (const catalog::Move& move : catalog.moves()) {
    metapb::MoveView* view = reply->add_moves();
    *view->mutable_move() = move;
    *view->mutable_progress() = reports_.groups.ProgressOf(move);
  }
  const std::vector<metapb::GroupUsage> groups = reports_.groups.Usage(catalog);
  reply->mutable_groups()->Add(groups.begin(), groups.end());
  *reply->mutable_upgrade() = reconciler_.finalizer().Status(catalog, groups);
  *reply->mutable_proxies() = reports_.proxies.Running(log_.leadership().term);
  if (const auto standby = reports_.role.Standby(log_.leadership().term)) {
    *reply->mutable_standby() = *standby;
  }
  return absl::OkStatus();
}

absl::Status Operations::ListWeights(const metapb::ListWeightsRequest& request, SteadyTime deadline,
                                     metapb::ListWeightsReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  *reply->mutable_catalog() = state->catalog();
  for (const metapb::GroupUsage& usage : reports_.groups.Usage(state->catalog())) {
    *reply->add_groups() = usage;
  }
  if (request.slot_stats()) {
    reports_.groups.FillSlotStats(*reply);
  } else {
    reports_.proxies.FillHotKeys(*reply);
  }
  return absl::OkStatus();
}

absl::Status Operations::ListCrossSlot(const metapb::ListCrossSlotRequest& request,
                                       SteadyTime deadline, metapb::ListCrossSlotReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  *reply = reports_.proxies.List(log_.leadership().term,
                                 reports_.groups.CrossSlotCounts(state->catalog()));
  *reply->mutable_remembered() = state->remembered_commands();
  return absl::OkStatus();
}

absl::Status Operations::ForgetCommands(const metapb::ForgetCommandsRequest& request,
                                        SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  if (state->remembered_commands().empty()) return absl::OkStatus();
  metalog::Command command;
  *command.mutable_forget_commands()->mutable_names() = request.commands();
  return log_.Propose(command, deadline).status();
}

absl::Status Operations::ReportProxy(const metapb::ReportProxyRequest& request,
                                     metapb::ReportProxyReply* reply) {
  KDB_RETURN_IF_ERROR(Admit(request.cluster_id()));
  *reply = reports_.proxies.ReplyTo(request.proxy());
  // A proxy below the floor is recorded too, so that it holds back the finalization.
  KDB_RETURN_IF_ERROR(reports_.proxies.Record(request));
  return shard::CheckRelease("this proxy", /*gid=*/1, request.known_apply_level());
}

absl::Status Operations::LogMoved(const metapb::ReportRequest& request, SteadyTime deadline) {
  metalog::Command command;
  *command.mutable_slots_moved() = NewsIn(request, hub_.Latest()->catalog());
  if (command.slots_moved().parts().empty()) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  if (hub_.Latest()->catalog().moves().empty()) reconciler_.Kick();
  return absl::OkStatus();
}

absl::Status Operations::AwaitReports(SteadyTime deadline,
                                      absl::FunctionRef<absl::Status()> check) {
  const SteadyTime until = std::min<SteadyTime>(clock_.Now() + options_.await_reports, deadline);
  absl::Status verdict;
  const absl::Status waited = hub_.WaitUntil(until, [&](const metalog::State&) {
    verdict = check();
    return verdict.ok() || !log_.IsLeader();
  });
  if (!absl::IsDeadlineExceeded(waited)) KDB_RETURN_IF_ERROR(waited);
  KDB_RETURN_IF_ERROR(log_.CheckLeader());
  return verdict;
}

}  // namespace kdb::meta
