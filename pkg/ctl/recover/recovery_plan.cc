#include "pkg/ctl/recover/recovery_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <functional>
#include <tuple>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/rescues.h"
#include "pkg/shard/slot_table.h"

namespace kdb::ctl {
namespace {

// The lost group has logged fewer entries than this after the last one that any server heard of.
constexpr uint64_t kUnseenEntries = kIndexBaseStep / 10;

struct GroupClaim {
  uint64_t gid = 0;
  backuppb::SlotClaim claim;
};

// Where a slot is. If `handed_over` has a gid, that group is about to own it.
struct SlotPlace {
  shard::SlotOwner owner = {};
  shard::SlotOwner handed_over = {};
};

using MovesByName = std::map<std::tuple<uint64_t, uint64_t, uint64_t>, catalog::Move>;

bool HasSameMembers(const catalog::Group& group, const memberpb::ListMembersReply& listed) {
  return std::ranges::equal(group.members(), listed.members(), [](const auto& a, const auto& b) {
    return a.SerializeAsString() == b.member().SerializeAsString();
  });
}

void FollowLeader(const memberpb::ListMembersReply& listed, catalog::Group& group) {
  if (group.state() != catalog::Group::LEAVING) group.set_state(catalog::Group::JOINED);
  group.set_leader(listed.leader());
  group.set_leader_term(listed.term());
  if (HasSameMembers(group, listed)) return;
  group.clear_members();
  group.clear_cordons();
  for (const memberpb::MemberView& view : listed.members()) *group.add_members() = view.member();
  // 0 would mean that these are the founders. The group's next report brings the true index.
  group.set_members_index(std::max<uint64_t>(group.members_index(), 1));
}

void MergeGroups(const FactsByGroup& facts, catalog::Catalog& catalog) {
  std::map<uint64_t, catalog::Group> groups;
  for (const catalog::Group& group : catalog.groups()) groups[group.gid()] = group;
  for (const auto& [gid, of_group] : facts) {
    groups[gid].set_gid(gid);
    FollowLeader(of_group.members, groups[gid]);
  }
  catalog.clear_groups();
  for (const auto& [_, group] : groups) *catalog.add_groups() = group;
}

// The first is the strongest: by epoch, and then held before moved before gone.
std::vector<GroupClaim> ClaimsOn(shard::Slot slot, const FactsByGroup& groups) {
  std::vector<GroupClaim> claims;
  for (const auto& [gid, facts] : groups) {
    for (const backuppb::SlotClaim& claim : facts.mark.claims()) {
      if (claim.first() <= slot && slot <= claim.last()) claims.push_back({gid, claim});
    }
  }
  std::ranges::stable_sort(claims, std::greater(), [](const GroupClaim& c) {
    return std::pair(c.claim.epoch(), c.claim.kind());
  });
  return claims;
}

bool IsAbandonedIn(const shard::SlotTable& cached, uint64_t gid) {
  const catalog::Group* group = cached.group(gid);
  return group != nullptr && group->state() == catalog::Group::ABANDONED;
}

bool IsLeftToRescue(const shard::SlotTable& cached, shard::Slot slot) {
  return std::ranges::binary_search(cached.catalog().rescue().left(), slot);
}

absl::Status NoHolder(shard::Slot slot, const shard::SlotTable& cached,
                      const FactsByGroup& groups) {
  const uint64_t owner = cached.owner(slot).gid;
  if (owner != 0 && !groups.contains(owner)) {
    std::vector<uint64_t> silent = cached.serving_groups();
    std::erase_if(silent, [&](uint64_t gid) { return groups.contains(gid); });
    return absl::UnavailableError(
        fmt::format("group {} owns slot {}, but has no leader: start a majority of its members. If "
                    "they are gone for good, use --lost {} (docs/disaster-recovery.md)",
                    owner, slot, fmt::join(silent, ",")));
  }
  return absl::UnavailableError(
      fmt::format("slot {} had an owner, but no group that answers holds it: start all groups, and "
                  "name a server of each in --kv",
                  slot));
}

absl::StatusOr<SlotPlace> PlaceOf(shard::Slot slot, const shard::SlotTable& cached,
                                  const FactsByGroup& groups) {
  using Claim = backuppb::SlotClaim;
  const shard::SlotOwner known = cached.owner(slot);
  const std::vector<GroupClaim> claims = ClaimsOn(slot, groups);
  if (claims.empty() && known.gid == 0) return SlotPlace();
  // The rescue finds the holder of such a slot, because it can also read the lost groups' copies.
  const bool planned = IsLeftToRescue(cached, slot);
  const auto without_holder = [&]() -> absl::StatusOr<SlotPlace> {
    if (planned || IsAbandonedIn(cached, known.gid)) return SlotPlace{.owner = known};
    return NoHolder(slot, cached, groups);
  };
  if (claims.empty()) return without_holder();
  const auto& [gid, best] = claims.front();
  if (best.kind() == Claim::HELD && best.epoch() >= known.epoch) {
    uint64_t rival = best.epoch() == known.epoch ? known.gid : gid;
    if (claims.size() > 1 && claims[1].claim.kind() == Claim::HELD &&
        claims[1].claim.epoch() == best.epoch()) {
      rival = claims[1].gid;
    }
    if (rival == gid) return SlotPlace{.owner = {gid, best.epoch()}};
    return absl::FailedPreconditionError(
        fmt::format("groups {} and {} both own slot {} at epoch {}: restore a backup", gid, rival,
                    slot, best.epoch()));
  }
  if (planned || best.kind() != Claim::MOVED || best.epoch() <= known.epoch ||
      (cached.group(best.peer()) == nullptr && !groups.contains(best.peer()))) {
    return without_holder();
  }
  // The source's record no longer has its own epoch, but the owner before it does.
  uint64_t before = std::max<uint64_t>(known.epoch, 1);
  for (const GroupClaim& other : claims) {
    if (other.claim.epoch() < best.epoch()) before = std::max(before, other.claim.epoch());
  }
  return SlotPlace{.owner = {gid, before}, .handed_over = {best.peer(), best.epoch()}};
}

// Adds the slot to the move that it is still in, if there is one.
void KeepInMove(shard::Slot slot, const SlotPlace& place, const catalog::Catalog& cached,
                MovesByName& moves) {
  shard::SlotOwner next = place.handed_over;
  for (const catalog::Move& move : cached.moves()) {
    if (next.gid == 0 && move.from() == place.owner.gid && move.index() > place.owner.epoch &&
        std::ranges::binary_search(move.slots(), slot)) {
      next = {move.to(), move.index()};
    }
  }
  if (next.gid == 0) return;
  catalog::Move& move = moves[{next.epoch, place.owner.gid, next.gid}];
  move.set_index(next.epoch);
  move.set_from(place.owner.gid);
  move.set_to(next.gid);
  move.set_cancelled(true);
  move.add_slots(slot);
  move.set_planned(static_cast<uint32_t>(move.slots_size()));
}

// True if the moves under way would have ended a spread over the wanted groups.
bool WasRebalancing(const shard::SlotTable& cached) {
  const catalog::Catalog& catalog = cached.catalog();
  if (catalog.wanted().empty()) return false;
  // An abandoned group takes no slots, so the rebalance cannot go on.
  for (const catalog::Group& group : catalog.groups()) {
    if (IsAbandonedIn(cached, group.gid())) return false;
  }
  const std::set<uint64_t> wanted(catalog.wanted().begin(), catalog.wanted().end());
  if (wanted.contains(0) || wanted.size() > shard::kSlots) return false;
  shard::SlotGroups after = shard::LayoutOf(catalog.slots());
  for (const catalog::Move& move : catalog.moves()) {
    for (uint32_t slot : move.slots()) {
      if (!move.cancelled() && slot < shard::kSlots) after[slot] = move.to();
    }
  }
  return after == shard::GoalOf(catalog, after, std::vector(wanted.begin(), wanted.end()));
}

// Meta would have done this when it heard that the rescue's target holds these slots.
void DropFilledSlots(const std::array<shard::SlotOwner, shard::kSlots>& owners,
                     const shard::SlotTable& cached, catalog::Rescue& rescue) {
  rescue.clear_left();
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (IsLeftToRescue(cached, slot) && owners[slot] == cached.owner(slot)) rescue.add_left(slot);
  }
}

catalog::Catalog WithAbandoned(catalog::Catalog catalog, const std::set<uint64_t>& lost) {
  for (catalog::Group& group : *catalog.mutable_groups()) {
    if (lost.contains(group.gid())) group.set_state(catalog::Group::ABANDONED);
  }
  return catalog;
}

uint64_t NewestClosing(const FactsByGroup& groups) {
  uint64_t index = 0;
  for (const auto& [gid, facts] : groups) index = std::max(index, facts.mark.closed_for());
  return index;
}

// The groups know a demotion's index, but not its successor. A group that is not closed may have
// logged an undo that the catalog lacks. It would ignore the old index, so the demotion gets
// `new_index`, and needs a new final point.
void RecoverDemotion(const FactsByGroup& groups, uint64_t new_index, catalog::Catalog& catalog) {
  const uint64_t closed_for = NewestClosing(groups);
  if (closed_for > std::max(catalog.demotion().index(), catalog.reopened())) {
    catalog.clear_demotion();
    catalog.mutable_demotion()->set_index(closed_for);
    catalog.set_apply_level(std::max(catalog.apply_level(), shard::kFloor.meta));
  }
  if (!catalog.has_demotion()) return;
  catalog.set_plan_due(false);
  const bool all_closed = std::ranges::all_of(groups, [&](const auto& group) {
    return group.second.mark.closed_for() == catalog.demotion().index();
  });
  if (all_closed) return;
  catalog.mutable_demotion()->set_index(new_index);
  catalog.mutable_demotion()->clear_final_ms();
}

}  // namespace

absl::StatusOr<recoverypb::RecoverRequest> PlanRecovery(const catalog::Catalog& cached,
                                                        FactsByGroup groups,
                                                        const std::set<uint64_t>& lost) {
  KDB_ASSIGN_OR_RETURN(const auto table, shard::SlotTable::Build(WithAbandoned(cached, lost)));
  std::erase_if(groups, [&](const auto& group) {
    return lost.contains(group.first) || shard::IsAbandoned(cached, group.first);
  });
  std::array<shard::SlotOwner, shard::kSlots> owners{};
  MovesByName moves;
  uint64_t highest = std::max(cached.version(), NewestClosing(groups));
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    KDB_ASSIGN_OR_RETURN(const SlotPlace place, PlaceOf(slot, *table, groups));
    owners[slot] = place.owner;
    KeepInMove(slot, place, cached, moves);
    highest = std::max({highest, place.owner.epoch, place.handed_over.epoch});
  }
  recoverypb::RecoverRequest plan;
  plan.set_index_base(((highest + kUnseenEntries) / kIndexBaseStep + 1) * kIndexBaseStep);
  catalog::Catalog& catalog = *plan.mutable_catalog();
  catalog = table->catalog();
  MergeGroups(groups, catalog);
  const std::vector<catalog::SlotRange> ranges = shard::ToRanges(owners);
  catalog.mutable_slots()->Assign(ranges.begin(), ranges.end());
  if (catalog.has_rescue()) DropFilledSlots(owners, *table, *catalog.mutable_rescue());
  catalog.clear_moves();
  for (const auto& [_, move] : moves) *catalog.add_moves() = move;
  if (!moves.empty() && WasRebalancing(*table)) catalog.set_plan_due(true);
  RecoverDemotion(groups, plan.index_base() - 1, catalog);
  return plan;
}

}  // namespace kdb::ctl
