#include "pkg/meta/balance/spread.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <string>
#include <vector>

#include "pkg/balance/planner.h"
#include "pkg/meta/balance/reported_weights.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/only_databases.h"

namespace kdb::meta {
namespace {

struct ChosenLayout {
  shard::SlotGroups owners{};
  bool by_weight = false;
  std::string note = {};
};

bool StillFits(balance::SlotWeights measured, const shard::SlotGroups& goal,
               std::span<const uint64_t> gids, const shard::SlotMask& pinned) {
  const auto fits = [&] {
    return balance::PlanByWeight(balance::SharesOf(measured), goal, gids, pinned) == goal;
  };
  if (fits()) return true;
  // Records shrink when they are flushed. In a small cluster that alone can shift the shares, so
  // the exact numbers of keys have to agree.
  const balance::Weight total = balance::TotalOf(measured);
  if (total.bytes >= balance::kSmallCluster || total.keys == 0) return false;
  for (balance::Weight& weight : measured) weight.bytes = total.bytes * weight.keys / total.keys;
  return fits();
}

ChosenLayout ChooseLayout(const catalog::Catalog& catalog, const shard::SlotGroups& owners,
                          std::span<const uint64_t> gids, const ReportedWeights& weights) {
  const bool planned = shard::HasGoalFor(catalog, gids);
  const shard::SlotGroups goal = shard::GoalOf(catalog, owners, gids);
  // The same list changes nothing while its moves are under way.
  if (std::ranges::equal(gids, catalog.wanted()) &&
      !std::ranges::all_of(catalog.moves(), &catalog::Move::cancelled)) {
    return {goal, planned};
  }
  const shard::SlotMask pinned = shard::PinsWithin(catalog, owners, gids);
  const balance::Shares shares = balance::SharesOf(weights.slots);
  // A move by hand or a cancel may have left a layout that is good enough.
  if (planned && owners != goal && weights.complete && shares.heavy.any() &&
      balance::PlanByWeight(shares, owners, gids, pinned) == owners) {
    return {owners, true};
  }
  if (planned && !weights.doubt.empty()) {
    return {goal, true, "the last plan stands, because " + weights.doubt};
  }
  if (!weights.complete) return {goal, false, "the plan counts slots, because " + weights.doubt};
  if (planned && StillFits(weights.slots, goal, gids, pinned)) return {goal, true};
  if (shares.heavy.none()) return {shard::EvenLayout(owners, gids, pinned), false};
  return {balance::PlanByWeight(shares, owners, gids, pinned), true};
}

std::map<uint64_t, metapb::Plan::Share> PlanShares(const ReportedWeights& weights,
                                                   const shard::SlotGroups& owners) {
  std::map<uint64_t, metapb::Plan::Share> shares;
  for (const auto& [gid, sum] : balance::SumByGroup(weights.slots, owners)) {
    if (gid == 0) continue;
    shares[gid].set_slots(static_cast<uint32_t>(std::ranges::count(owners, gid)));
    if (!weights.complete) continue;
    shares[gid].set_bytes(static_cast<uint64_t>(std::llround(sum.bytes)));
    shares[gid].set_load_us(static_cast<uint64_t>(std::llround(sum.load)));
  }
  return shares;
}

metapb::Plan DescribeLayout(const shard::SlotGroups& owners, const ChosenLayout& chosen,
                            const ReportedWeights& weights) {
  metapb::Plan plan;
  plan.set_measured(weights.complete);
  plan.set_by_weight(chosen.by_weight);
  for (const shard::PlannedMove& move : shard::MovesBetween(owners, chosen.owners)) {
    metapb::Plan::Step& step = *plan.add_steps();
    step.set_from(move.from);
    step.set_to(move.to);
    step.mutable_slots()->Assign(move.slots.begin(), move.slots.end());
  }
  std::map<uint64_t, metapb::Plan::Group> groups;
  for (const auto& [gid, share] : PlanShares(weights, owners)) {
    *groups[gid].mutable_before() = share;
  }
  for (const auto& [gid, share] : PlanShares(weights, chosen.owners)) {
    *groups[gid].mutable_after() = share;
  }
  for (auto& [gid, group] : groups) {
    group.set_gid(gid);
    *plan.add_groups() = group;
  }
  return plan;
}

std::string RoomWarning(const metapb::Plan& plan, std::span<const metapb::GroupUsage> reports) {
  std::map<uint64_t, double> room = RoomByGroup(reports);
  for (const metapb::Plan::Group& group : plan.groups()) {
    const auto report = std::ranges::find(reports, group.gid(), &metapb::GroupUsage::gid);
    if (report == reports.end() || report->disk_bytes() == 0) continue;
    const double gain =
        static_cast<double>(group.after().bytes()) - static_cast<double>(group.before().bytes());
    if (gain <= room[group.gid()]) continue;
    return fmt::format("the disks of group {} may be too small for its new slots", group.gid());
  }
  return "";
}

std::string JoinPlanNotes(const std::string& choice, const std::string& doubt,
                          const std::string& room) {
  std::vector<std::string> notes;
  if (!choice.empty()) notes.push_back(choice);
  if (!doubt.empty() && !choice.ends_with(doubt)) {
    notes.push_back("the weights are uncertain, because " + doubt);
  }
  if (!room.empty()) notes.push_back(room);
  return fmt::format("{}", fmt::join(notes, "; "));
}

}  // namespace

Spread ChooseSpread(const metalog::State& state, std::span<const uint64_t> gids,
                    std::span<const metapb::GroupUsage> reports) {
  const catalog::Catalog& catalog = state.catalog();
  const shard::SlotGroups owners = AssignedGroups(state);
  const ReportedWeights weights = WeightsOf(shard::LayoutOf(catalog.slots()), reports, kSettleTime);
  const shard::SlotGroups start = shard::WithDatabase0Inherited(catalog, owners, gids);
  ChosenLayout chosen = ChooseLayout(catalog, start, gids, weights);
  if (!balance::UsesExactly(chosen.owners, gids)) {
    chosen = {shard::EvenLayout(start, gids, shard::PinsWithin(catalog, start, gids)), false,
              "the plan counts slots, because too few are free to move; see the pins in kdbctl "
              "balance status"};
  }
  Spread spread;
  spread.command.mutable_gids()->Assign(gids.begin(), gids.end());
  if (chosen.by_weight) *spread.command.mutable_goal() = shard::RangesOfLayout(chosen.owners);
  spread.plan = DescribeLayout(owners, chosen, weights);
  spread.plan.set_note(
      JoinPlanNotes(chosen.note, weights.doubt, RoomWarning(spread.plan, reports)));
  return spread;
}

}  // namespace kdb::meta
