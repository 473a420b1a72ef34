#include "pkg/ctl/moves/rebalance_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/group_state.h"

namespace kdb::ctl {
namespace {

absl::Status TooManyGroups() {
  return absl::InvalidArgumentError(
      fmt::format("too many groups: there are only {} slots to share", shard::kSlots));
}

absl::Status CheckTakesSlots(const catalog::Catalog& catalog, uint64_t gid) {
  std::vector<uint64_t> known;
  for (const catalog::Group& group : catalog.groups()) {
    known.push_back(group.gid());
    if (group.gid() != gid) continue;
    if (shard::HasJoined(group)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        fmt::format("group {} has not joined the cluster: run kdbctl shard join first", gid));
  }
  if (std::binary_search(catalog.retired().begin(), catalog.retired().end(), gid)) {
    return absl::FailedPreconditionError(fmt::format(
        "group {} is retired, and ids are never reused: join new servers under another id", gid));
  }
  return absl::NotFoundError(
      fmt::format("there is no group {}: {}", gid,
                  known.empty() ? "the cluster has none"
                                : fmt::format("the groups are {}", fmt::join(known, ","))));
}

// Meta ignores the list that it has while slots move, even if somebody moves them by hand.
absl::Status CheckMovesServe(const catalog::Catalog& catalog, const std::vector<uint64_t>& gids) {
  shard::SlotGroups owners = GroupsOfSlots(catalog);
  bool moving = false;
  for (const catalog::Move& move : catalog.moves()) {
    if (move.cancelled()) continue;
    moving = true;
    for (uint32_t slot : move.slots()) {
      if (slot < shard::kSlots) owners[slot] = move.to();
    }
  }
  if (!moving) return absl::OkStatus();
  for (const shard::PlannedMove& move :
       shard::MovesBetween(owners, shard::GoalOf(catalog, owners, gids))) {
    if (move.from == 0) continue;
    return absl::FailedPreconditionError(
        "other slot migrations are under way: wait for them (kdbctl moves), or cancel them (kdbctl "
        "moves cancel); nothing was changed");
  }
  return absl::OkStatus();
}

// Without a report, all databases would count as empty.
absl::Status CheckDatabasesReported(const metapb::ListWeightsReply& weights) {
  constexpr uint64_t kOldestReportMs = 30'000;
  for (const uint64_t gid : shard::GroupsOfDatabase0(GroupsOfSlots(weights.catalog()))) {
    const auto report = std::ranges::find(weights.groups(), gid, &metapb::GroupUsage::gid);
    const bool known = report != weights.groups().end() && report->has_weight() &&
                       report->age_ms() <= kOldestReportMs;
    if (gid == 0 || known) continue;
    return absl::UnavailableError(
        fmt::format("group {} has not reported which databases have keys: check that it has a "
                    "leader; nothing was changed",
                    gid));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<uint64_t> ParseGroup(std::string_view text) {
  uint64_t gid = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), gid);
  if (error == std::errc::result_out_of_range) {
    return absl::InvalidArgumentError(
        fmt::format("'{}' is too large for a group id", Printable(text)));
  }
  if (error != std::errc() || end != text.data() + text.size()) {
    return absl::InvalidArgumentError(
        fmt::format("'{}' is not a group id: write a number from 1 on", Printable(text)));
  }
  if (gid == 0) {
    return absl::InvalidArgumentError("group 0 is the meta group: shard groups have ids from 1 on");
  }
  return gid;
}

absl::StatusOr<std::vector<uint64_t>> ParseGroups(const std::vector<std::string>& items) {
  if (items.empty()) return absl::InvalidArgumentError("the list of groups is empty: write 1,2,3");
  std::set<uint64_t> gids;
  for (const std::string_view item : items) {
    const size_t dash = item.find('-');
    const bool range = dash != item.npos && dash != 0 && dash + 1 != item.size();
    KDB_ASSIGN_OR_RETURN(const uint64_t first, ParseGroup(range ? item.substr(0, dash) : item));
    KDB_ASSIGN_OR_RETURN(const uint64_t last, ParseGroup(range ? item.substr(dash + 1) : item));
    if (first > last) {
      return absl::InvalidArgumentError(
          fmt::format("the range {} is backwards: write {}-{}", item, last, first));
    }
    if (last - first >= shard::kSlots) return TooManyGroups();
    for (uint64_t i = 0; i <= last - first; ++i) gids.insert(first + i);
    if (gids.size() > shard::kSlots) return TooManyGroups();
  }
  return std::vector<uint64_t>(gids.begin(), gids.end());
}

shard::SlotGroups GroupsOfSlots(const catalog::Catalog& catalog) {
  return shard::LayoutOf(catalog.slots());
}

size_t CountOwners(const shard::SlotGroups& owners) {
  std::set<uint64_t> gids(owners.begin(), owners.end());
  gids.erase(0);
  return gids.size();
}

absl::StatusOr<RebalancePlan> PlanFor(const catalog::Catalog& catalog, std::vector<uint64_t> gids) {
  if (catalog.has_rescue()) {
    return absl::FailedPreconditionError(fmt::format(
        "a quorum-loss recovery is under way, and must end first. If it has stopped: {}",
        ResumeCommand(catalog)));
  }
  RebalancePlan plan;
  const bool listed = !gids.empty();
  for (uint64_t gid : gids) KDB_RETURN_IF_ERROR(CheckTakesSlots(catalog, gid));
  for (const catalog::Group& group : catalog.groups()) {
    if (!listed && group.state() == catalog::Group::JOINED) {
      gids.push_back(group.gid());
    } else if (shard::HasJoined(group) &&
               !std::binary_search(gids.begin(), gids.end(), group.gid())) {
      plan.left_out.push_back(group.gid());
    }
  }
  if (gids.empty()) {
    return absl::FailedPreconditionError("no group has joined the cluster: run kdbctl shard join");
  }
  if (gids.size() > shard::kSlots) return TooManyGroups();
  const shard::SlotGroups owners = GroupsOfSlots(catalog);
  plan.moves = shard::MovesBetween(owners, shard::GoalOf(catalog, owners, gids));
  for (const shard::PlannedMove& move : plan.moves) plan.slots += move.slots.size();
  if (std::equal(gids.begin(), gids.end(), catalog.wanted().begin(), catalog.wanted().end())) {
    KDB_RETURN_IF_ERROR(CheckMovesServe(catalog, gids));
  } else {
    for (const catalog::Move& move : catalog.moves()) plan.replaced += move.cancelled() ? 0 : 1;
  }
  plan.owners = owners;
  plan.database0_pinned = shard::IsDatabase0Pinned(catalog);
  plan.first_split = CountOwners(owners) == 1 && gids.size() > 1 && !plan.moves.empty();
  plan.gids = std::move(gids);
  return plan;
}

absl::StatusOr<RebalancePlan> PlanForOnlyDatabases(const metapb::ListWeightsReply& weights,
                                                   std::vector<uint64_t> gids) {
  const catalog::Catalog& catalog = weights.catalog();
  // Pins do not stop a migration that has begun.
  if (!shard::IsDatabase0Pinned(catalog) && !catalog.moves().empty()) {
    return absl::FailedPreconditionError(
        "slot migrations are under way, and may split database 0: wait for them (kdbctl moves), or "
        "cancel them (kdbctl moves cancel); nothing was changed");
  }
  KDB_RETURN_IF_ERROR(CheckDatabasesReported(weights));
  const shard::PinChange pins =
      shard::PinsForOnlyDatabases(catalog, shard::DatabasesWithKeys(weights.groups()));
  KDB_ASSIGN_OR_RETURN(RebalancePlan plan,
                       PlanFor(shard::WithPins(catalog, pins), std::move(gids)));
  plan.pins = pins;
  for (const metapb::HotKey& hot : weights.hot_keys()) {
    if (hot.database() == 0) plan.hot_keys.push_back(hot);
  }
  return plan;
}

void AdoptPlan(const metapb::Plan& weighed, RebalancePlan& plan) {
  plan.weighed = weighed;
  plan.moves.clear();
  plan.slots = 0;
  for (const metapb::Plan::Step& step : weighed.steps()) {
    plan.moves.push_back({.from = step.from(),
                          .to = step.to(),
                          .slots = {step.slots().begin(), step.slots().end()}});
    plan.slots += plan.moves.back().slots.size();
  }
}

}  // namespace kdb::ctl
