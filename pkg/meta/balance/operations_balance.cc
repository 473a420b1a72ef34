// The calls that spread slots by weight, and the one that steers the balancer.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/meta/balance/balance_rules.h"
#include "pkg/meta/balance/reported_weights.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/moves/move_rules.h"
#include "pkg/meta/operations.h"
#include "pkg/shard/goal.h"

namespace kdb::meta {
namespace {

constexpr uint64_t kMaxPauseMs = 3'600'000;
constexpr size_t kMaxPauseReason = 256;
// Groups report once a second.
constexpr std::chrono::milliseconds kAwaitWeights{1300};

// Weights can draw any group into a plan, so the moves of a silent one just wait for it. A scale-in
// needs its groups anyway, and is refused.
absl::Status CheckSpread(const metapb::Plan& plan, const GroupReports& reports) {
  const auto leaves = [&plan](uint64_t gid) {
    return std::ranges::any_of(plan.groups(), [gid](const auto& group) {
      return group.gid() == gid && !group.has_after();
    });
  };
  for (const metapb::Plan::Step& step : plan.steps()) {
    metalog::PlanMoves move;
    move.add_steps()->set_from(step.from());
    move.mutable_steps(0)->set_to(step.to());
    const absl::Status checked = reports.CheckPlan(move);
    if (absl::IsUnavailable(checked) && plan.by_weight() && !leaves(step.from())) continue;
    KDB_RETURN_IF_ERROR(checked);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Spread> Operations::Weigh(const metapb::SetGroupsRequest& request,
                                         SteadyTime deadline) {
  KDB_ASSIGN_OR_RETURN(const StatePtr before, Fresh(request.cluster_id(), deadline));
  metalog::SetGroups list;
  *list.mutable_gids() = request.gids();
  metalog::State trial = *before;
  KDB_RETURN_IF_ERROR(ApplySetGroups(list, &trial).status());
  // The plan should see what was written just before the call.
  const SteadyTime start = clock_.Now();
  const SteadyTime until = start + std::min<Clock::Duration>({kAwaitWeights, options_.await_reports,
                                                              (deadline - start) / 2});
  const absl::Status waited = hub_.WaitUntil(until, [&](const metalog::State& now) {
    return MeasuredWithin(shard::LayoutOf(now.catalog().slots()),
                          reports_.groups.Usage(now.catalog()),
                          std::chrono::ceil<std::chrono::milliseconds>(clock_.Now() - start));
  });
  if (!absl::IsDeadlineExceeded(waited)) KDB_RETURN_IF_ERROR(waited);
  KDB_RETURN_IF_ERROR(log_.CheckLeader());
  std::vector<uint64_t> gids(request.gids().begin(), request.gids().end());
  std::sort(gids.begin(), gids.end());
  const StatePtr state = hub_.Latest();
  return ChooseSpread(*state, gids, reports_.groups.Usage(state->catalog()));
}

absl::Status Operations::PlanGroups(const metapb::SetGroupsRequest& request, SteadyTime deadline,
                                    metapb::Plan* reply) {
  KDB_ASSIGN_OR_RETURN(const Spread spread, Weigh(request, deadline));
  *reply = spread.plan;
  return absl::OkStatus();
}

absl::Status Operations::SetGroups(const metapb::SetGroupsRequest& request, SteadyTime deadline,
                                   metapb::SetGroupsReply* reply) {
  const SteadyTime patience = std::min<SteadyTime>(clock_.Now() + options_.await_reports, deadline);
  KDB_ASSIGN_OR_RETURN(Spread spread, Weigh(request, deadline));
  metalog::State after = *hub_.Latest();
  KDB_ASSIGN_OR_RETURN(const bool changes, ApplySetGroups(spread.command, &after));
  if (changes) {
    const std::vector<uint64_t> gids(spread.command.gids().begin(), spread.command.gids().end());
    const auto check = [&] { return CheckSpread(spread.plan, reports_.groups); };
    KDB_RETURN_IF_ERROR(AwaitReports(patience, check));
    if (!spread.plan.measured()) {  // the missing report may have come meanwhile
      const StatePtr state = hub_.Latest();
      spread = ChooseSpread(*state, gids, reports_.groups.Usage(state->catalog()));
      KDB_RETURN_IF_ERROR(check());
    }
    metalog::Command command;
    *command.mutable_set_groups() = spread.command;
    KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
    reconciler_.Kick();
  }
  if (reply != nullptr) *reply->mutable_plan() = spread.plan;
  return absl::OkStatus();
}

absl::Status Operations::SetBalance(const metapb::SetBalanceRequest& request, SteadyTime deadline) {
  if (request.pause_ms() > kMaxPauseMs || request.pause_reason().size() > kMaxPauseReason) {
    return absl::InvalidArgumentError(
        fmt::format("a pause lasts up to {} ms, and its reason has up to {} bytes", kMaxPauseMs,
                    kMaxPauseReason));
  }
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  metalog::Command command;
  metalog::SetBalance& change = *command.mutable_set_balance();
  if (request.has_on()) change.set_on(request.on());
  *change.mutable_pin() = request.pin();
  *change.mutable_unpin() = request.unpin();
  catalog::Catalog after = state->catalog();
  KDB_ASSIGN_OR_RETURN(const bool changes, ApplySetBalance(change, &after));
  if (request.pause_ms() > 0) {
    reconciler_.balancer().Pause(clock_.Now() + std::chrono::milliseconds(request.pause_ms()),
                                 request.pause_reason());
  }
  if (!changes) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  reconciler_.Kick();
  return absl::OkStatus();
}

}  // namespace kdb::meta
