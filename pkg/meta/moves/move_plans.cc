#include "pkg/meta/moves/move_plans.h"

#include <map>
#include <set>
#include <utility>

#include "pkg/meta/moves/move_rules.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/shard/goal.h"

namespace kdb::meta {
namespace {

template <typename Slots>
void AddStep(uint64_t from, uint64_t to, const Slots& slots, metalog::PlanMoves* plan) {
  metalog::PlanMoves::Step* step = plan->add_steps();
  step->set_from(from);
  step->set_to(to);
  step->mutable_slots()->Assign(slots.begin(), slots.end());
}

}  // namespace

metalog::PlanMoves PlanOf(const metalog::State& state, const metapb::MoveRequest& request) {
  const Owners owners = OwnersOf(state.catalog());
  std::map<uint64_t, std::set<uint32_t>> by_owner;
  for (uint32_t slot : request.slots()) by_owner[owners[slot].gid].insert(slot);
  metalog::PlanMoves plan;
  for (const auto& [from, slots] : by_owner) AddStep(from, request.gid(), slots, &plan);
  return plan;
}

metalog::PlanMoves SpreadPlan(const metalog::State& state, std::span<const uint64_t> gids) {
  metalog::PlanMoves plan;
  const shard::SlotGroups owners = AssignedGroups(state);
  const shard::SlotGroups goal = shard::GoalOf(state.catalog(), owners, gids);
  for (const shard::PlannedMove& move : shard::MovesBetween(owners, goal)) {
    AddStep(move.from, move.to, move.slots, &plan);
  }
  return plan;
}

metalog::PlanMoves MovesOfPlan(const catalog::Catalog& catalog, uint64_t index) {
  metalog::PlanMoves plan;
  for (const catalog::Move& move : catalog.moves()) {
    if (move.index() == index) AddStep(move.from(), move.to(), move.slots(), &plan);
  }
  return plan;
}

metalog::SlotsMoved NewsIn(const metapb::ReportRequest& report, const catalog::Catalog& catalog) {
  metalog::SlotsMoved news;
  news.set_from(report.gid());
  for (const metapb::MoveReport& reported : report.moves()) {
    const catalog::Move* move = FindMove(catalog, reported.index(), report.gid(), reported.to());
    if (move == nullptr) continue;
    const std::set<uint32_t> moved(reported.moved().begin(), reported.moved().end());
    metalog::SlotsMoved::Part part;
    part.set_index(move->index());
    part.set_to(move->to());
    for (uint32_t slot : move->slots()) {
      if (moved.contains(slot)) part.add_slots(slot);
    }
    part.set_ended(reported.ended() && move->cancelled());
    if (part.ended() || !part.slots().empty()) *news.add_parts() = std::move(part);
  }
  return news;
}

}  // namespace kdb::meta
