#include "pkg/meta/balance/balance_rules.h"

#include <algorithm>
#include <set>

#include "pkg/base/status.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/moves/move_rules.h"
#include "pkg/shard/goal.h"

namespace kdb::meta {

absl::StatusOr<bool> ApplySetBalance(const metalog::SetBalance& command,
                                     catalog::Catalog* catalog) {
  if (!command.pin().empty()) KDB_RETURN_IF_ERROR(CheckSlots(command.pin()));
  if (!command.unpin().empty()) KDB_RETURN_IF_ERROR(CheckSlots(command.unpin()));
  const catalog::Balance& before = catalog->balance();
  const bool on = command.has_on() ? command.on() : before.on();
  const uint64_t rested = std::max(before.rested_epoch(), command.rested_epoch());
  std::set<uint32_t> pinned(before.pinned().begin(), before.pinned().end());
  pinned.insert(command.pin().begin(), command.pin().end());
  for (uint32_t slot : command.unpin()) pinned.erase(slot);
  if (on == before.on() && rested == before.rested_epoch() &&
      std::ranges::equal(pinned, before.pinned())) {
    return false;
  }
  catalog::Balance& after = *catalog->mutable_balance();
  after.set_on(on);
  after.set_rested_epoch(rested);
  after.mutable_pinned()->Assign(pinned.begin(), pinned.end());
  return true;
}

absl::StatusOr<bool> ApplyStartBalanceMove(const metalog::StartBalanceMove& command, uint64_t index,
                                           metalog::State* state) {
  catalog::Catalog& catalog = *state->mutable_catalog();
  if (command.version() != catalog.version() || !catalog.balance().on() ||
      !catalog.moves().empty() || catalog.plan_due()) {
    return absl::UnavailableError("the catalog has changed since the balancer chose the move");
  }
  metalog::PlanMoves plan;
  *plan.add_steps() = command.step();
  KDB_ASSIGN_OR_RETURN(const bool started, ApplyPlanMoves(plan, index, state));
  if (!started) return false;
  const catalog::Move& move = catalog.moves(0);
  // The new goal keeps a later rebalance from undoing this move.
  shard::SlotGroups goal = shard::LayoutOf(catalog.slots());
  for (uint32_t slot : move.slots()) goal[slot] = move.to();
  *catalog.mutable_balance()->mutable_goal() = shard::RangesOfLayout(goal);
  auto& history = *catalog.mutable_balance()->mutable_moves();
  if (history.size() >= kMaxBalanceMoves) history.erase(history.begin());
  catalog::BalanceMove& record = *history.Add();
  record.set_index(index);
  record.set_from(move.from());
  record.set_to(move.to());
  record.set_slots(move.planned());
  record.set_reason(command.reason());
  return true;
}

}  // namespace kdb::meta
