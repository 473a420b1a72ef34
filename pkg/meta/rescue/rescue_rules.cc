#include "pkg/meta/rescue/rescue_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <bitset>
#include <map>
#include <set>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/shard/rescues.h"

namespace kdb::meta {
namespace {

using RescueStep = catalog::RescueStep;
using SlotBits = std::bitset<shard::kSlots>;
using SlotList = google::protobuf::RepeatedField<uint32_t>;

template <typename List, typename Predicate>
void EraseFromList(List* list, Predicate unwanted) {
  list->erase(std::remove_if(list->begin(), list->end(), unwanted), list->end());
}

void AddOnce(google::protobuf::RepeatedField<uint64_t>* ids, uint64_t id) {
  if (std::ranges::binary_search(*ids, id)) return;
  ids->Add(id);
  std::sort(ids->begin(), ids->end());
}

// The slots have passed CheckSlots.
SlotBits BitsOf(const SlotList& slots) {
  SlotBits bits;
  for (const uint32_t slot : slots) bits.set(slot);
  return bits;
}

void AssignSlots(const SlotBits& bits, SlotList* slots) {
  slots->Clear();
  for (uint32_t slot = 0; slot < shard::kSlots; ++slot) {
    if (bits[slot]) slots->Add(slot);
  }
}

void TakeOutOfMoves(const SlotBits& slots, catalog::Catalog* catalog) {
  for (catalog::Move& move : *catalog->mutable_moves()) {
    EraseFromList(move.mutable_slots(), [&](uint32_t slot) { return slots[slot]; });
  }
  EraseFromList(catalog->mutable_moves(), [](const auto& move) { return move.slots().empty(); });
}

catalog::LostGroup* MutableLost(catalog::Rescue* rescue, uint64_t gid) {
  for (catalog::LostGroup& lost : *rescue->mutable_groups()) {
    if (lost.gid() == gid) return &lost;
  }
  return nullptr;
}

// Nobody was served from an assignment that the group has not confirmed, so it is dropped.
void AbandonGroup(uint64_t gid, uint64_t index, metalog::State* state) {
  catalog::Catalog* catalog = state->mutable_catalog();
  for (catalog::Group& group : *catalog->mutable_groups()) {
    if (group.gid() != gid) continue;
    group.set_state(catalog::Group::ABANDONED);
    group.clear_leader();
    group.clear_cordons();
  }
  AddOnce(catalog->mutable_abandoned(), gid);
  for (catalog::Move& move : *catalog->mutable_moves()) {
    if (move.from() == gid || move.to() == gid) move.set_cancelled(true);
  }
  catalog->set_plan_due(false);
  EraseFromList(state->mutable_assignments(), [gid](const auto& a) { return a.gid() == gid; });

  catalog::Rescue* rescue = catalog->mutable_rescue();
  if (rescue->index() == 0) rescue->set_index(index);
  rescue->set_abandoned_at(index);
  rescue->add_groups()->set_gid(gid);
  std::sort(rescue->mutable_groups()->begin(), rescue->mutable_groups()->end(),
            [](const auto& a, const auto& b) { return a.gid() < b.gid(); });
}

absl::Status CheckRescueTarget(const metalog::State& state, uint64_t to,
                               const std::set<uint64_t>& lost) {
  if (lost.contains(to)) {
    return absl::FailedPreconditionError(fmt::format("group {} is lost, so it takes no slots", to));
  }
  KDB_RETURN_IF_ERROR(CheckJoined(state.catalog(), to));
  KDB_RETURN_IF_ERROR(CheckNotLeaving(*FindGroup(state, to)));
  const auto& groups = state.catalog().rescue().groups();
  if (std::ranges::count(groups, to, &catalog::LostGroup::to) > 0 || !IsInUse(state, to)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      fmt::format("group {} has slots, or is receiving some: a rescue needs an empty group", to));
}

absl::Status CheckAbandon(const RescueStep::Abandon& step, const metalog::State& state) {
  if (step.groups().empty()) return absl::InvalidArgumentError("no groups were given");
  const catalog::Catalog& catalog = state.catalog();
  std::set<uint64_t> lost;
  for (const catalog::LostGroup& group : step.groups()) {
    if (!lost.insert(group.gid()).second) {
      return absl::InvalidArgumentError(fmt::format("group {} is named twice", group.gid()));
    }
    if (shard::FindLost(catalog.rescue(), group.gid()) != nullptr) continue;
    if (shard::IsAbandoned(catalog, group.gid()))
      return absl::AlreadyExistsError("the rescue has ended");
    KDB_RETURN_IF_ERROR(CheckJoined(catalog, group.gid()));
  }
  for (const catalog::LostGroup& group : catalog.rescue().groups()) lost.insert(group.gid());
  for (const catalog::LostGroup& group : step.groups()) {
    if (group.to() == 0) continue;
    KDB_RETURN_IF_ERROR(CheckRescueTarget(state, group.to(), lost));
    const catalog::LostGroup* known = shard::FindLost(catalog.rescue(), group.gid());
    if (known == nullptr || known->to() == 0 || lost.contains(known->to())) continue;
    if (known->to() == group.to()) continue;
    return absl::FailedPreconditionError(
        fmt::format("the slots of group {} already go to group {}", group.gid(), known->to()));
  }
  return absl::OkStatus();
}

// Slots that were meant for a lost target follow that group's own slots.
void FollowLostTargets(catalog::Rescue* rescue) {
  auto successor = [rescue](uint64_t to) {
    const catalog::LostGroup* lost = shard::FindLost(*rescue, to);
    return lost == nullptr || lost->to() == 0 ? to : lost->to();
  };
  for (catalog::LostGroup& lost : *rescue->mutable_groups()) lost.set_to(successor(lost.to()));
  for (catalog::RescuedSlots& part : *rescue->mutable_parts()) part.set_to(successor(part.to()));
}

absl::StatusOr<bool> ApplyAbandon(const RescueStep::Abandon& step, uint64_t index,
                                  metalog::State* state) {
  KDB_RETURN_IF_ERROR(CheckAbandon(step, *state));
  catalog::Rescue* rescue = state->mutable_catalog()->mutable_rescue();
  bool changed = false;
  for (const catalog::LostGroup& group : step.groups()) {
    if (MutableLost(rescue, group.gid()) == nullptr) {
      AbandonGroup(group.gid(), index, state);
      MutableLost(rescue, group.gid())->set_heard_index(group.heard_index());
      changed = true;
    }
    catalog::LostGroup* lost = MutableLost(rescue, group.gid());
    if (group.to() == 0 || group.to() == lost->to()) continue;
    lost->set_to(group.to());
    changed = true;
  }
  if (changed) FollowLostTargets(rescue);
  return changed;
}

absl::StatusOr<bool> ApplyChoose(const RescueStep::Choose& step, catalog::Rescue* rescue) {
  catalog::LostGroup* lost = MutableLost(rescue, step.gid());
  if (lost == nullptr) {
    return absl::NotFoundError(fmt::format("group {} is not being rescued", step.gid()));
  }
  if (lost->has_copy() && !step.again()) return false;
  *lost->mutable_copy() = step.copy();
  return true;
}

// Slots of an earlier plan may have been filled from there, so its time counts if it is earlier.
void AddRescuedPart(catalog::RescuedSlots part, catalog::Rescue* rescue) {
  const SlotBits slots = BitsOf(part.slots());
  for (catalog::RescuedSlots& old : *rescue->mutable_parts()) {
    const SlotBits had = BitsOf(old.slots());
    if ((had & slots).none()) continue;
    if (old.source() != catalog::RescuedSlots::KEPT) {
      part.set_time_ms(std::min(part.time_ms(), old.time_ms()));
    }
    AssignSlots(had & ~slots, old.mutable_slots());
  }
  EraseFromList(rescue->mutable_parts(), [](const auto& old) { return old.slots().empty(); });
  for (catalog::RescuedSlots& old : *rescue->mutable_parts()) {
    if (old.source() != part.source() || old.from() != part.from() || old.to() != part.to() ||
        old.time_ms() != part.time_ms()) {
      continue;
    }
    return AssignSlots(BitsOf(old.slots()) | slots, old.mutable_slots());
  }
  AssignSlots(slots, part.mutable_slots());
  *rescue->add_parts() = std::move(part);
}

absl::StatusOr<bool> ApplyRescuePlan(const RescueStep::Plan& step, uint64_t index,
                                     catalog::Catalog* catalog) {
  catalog::Rescue* rescue = catalog->mutable_rescue();
  SlotBits planned;
  for (const catalog::RescuedSlots& part : step.parts()) {
    KDB_RETURN_IF_ERROR(CheckSlots(part.slots()));
    KDB_RETURN_IF_ERROR(CheckJoined(*catalog, part.to()));
    if (std::ranges::count(rescue->groups(), part.to(), &catalog::LostGroup::to) == 0) {
      return absl::FailedPreconditionError(
          fmt::format("group {} is no target of this rescue", part.to()));
    }
    planned |= BitsOf(part.slots());
  }
  if (planned.none()) return absl::InvalidArgumentError("the plan has no slots");
  if ((planned & ~shard::DisputedSlots(*catalog)).any()) {
    return absl::AlreadyExistsError("some of these slots have an owner again");
  }
  for (const catalog::RescuedSlots& part : step.parts()) AddRescuedPart(part, rescue);
  AssignSlots(BitsOf(rescue->left()) | planned, rescue->mutable_left());
  rescue->set_move(index);
  TakeOutOfMoves(planned, catalog);
  return true;
}

// Slots that are no longer disputed are ignored, so a late step is harmless.
absl::StatusOr<bool> ApplyRescueOwned(const RescueStep::Owned& step, uint64_t index,
                                      catalog::Catalog* catalog) {
  // No later move could take a slot of such an epoch.
  if (step.epoch() >= index) return absl::InvalidArgumentError("no move has had this epoch yet");
  KDB_RETURN_IF_ERROR(CheckSlots(step.slots()));
  KDB_RETURN_IF_ERROR(CheckJoined(*catalog, step.gid()));
  SlotBits owned = BitsOf(step.slots()) & shard::DisputedSlots(*catalog);
  Owners owners = OwnersOf(*catalog);
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (owners[slot].epoch >= step.epoch()) owned.reset(slot);
    if (owned[slot]) owners[slot] = {.gid = step.gid(), .epoch = step.epoch()};
  }
  if (owned.none()) return false;
  SetOwners(owners, catalog);
  TakeOutOfMoves(owned, catalog);

  catalog::Rescue* rescue = catalog->mutable_rescue();
  const SlotBits left = BitsOf(rescue->left());
  AssignSlots(left & ~owned, rescue->mutable_left());
  for (const catalog::RescuedSlots& part : rescue->parts()) owned &= ~BitsOf(part.slots());
  if (owned.none()) return true;
  catalog::RescuedSlots kept;
  kept.set_source(catalog::RescuedSlots::KEPT);
  kept.set_to(step.gid());
  AssignSlots(owned, kept.mutable_slots());
  AddRescuedPart(std::move(kept), rescue);
  return true;
}

bool ApplySettled(const RescueStep::Settled& step, catalog::Rescue* rescue) {
  const bool more = step.completed_loans() > rescue->completed_loans() ||
                    step.undecided_loans() > rescue->undecided_loans();
  rescue->set_completed_loans(std::max(rescue->completed_loans(), step.completed_loans()));
  rescue->set_undecided_loans(std::max(rescue->undecided_loans(), step.undecided_loans()));
  return more;
}

// The new group takes the lost one's place in `wanted`.
void RetireLost(const catalog::LostGroup& lost, metalog::State* state) {
  catalog::Catalog* catalog = state->mutable_catalog();
  const auto of_group = [&lost](const auto& entry) { return entry.gid() == lost.gid(); };
  EraseFromList(state->mutable_births(), of_group);
  EraseFromList(catalog->mutable_groups(), of_group);
  AddOnce(catalog->mutable_retired(), lost.gid());
  if (!std::ranges::binary_search(catalog->wanted(), lost.gid())) return;
  EraseFromList(catalog->mutable_wanted(), [&lost](uint64_t gid) { return gid == lost.gid(); });
  if (lost.to() != 0 && !shard::IsAbandoned(*catalog, lost.to())) {
    AddOnce(catalog->mutable_wanted(), lost.to());
  }
}

absl::StatusOr<bool> ApplyFinish(const RescueStep::Finish& step, metalog::State* state) {
  catalog::Catalog* catalog = state->mutable_catalog();
  if (const size_t disputed = shard::DisputedSlots(*catalog).count(); disputed > 0) {
    return absl::FailedPreconditionError(fmt::format("{} slots are not rescued yet", disputed));
  }
  catalog::Rescue report = catalog->rescue();
  catalog->clear_rescue();
  for (const catalog::LostGroup& lost : report.groups()) RetireLost(lost, state);
  report.set_ended_ms(step.ended_ms());
  if (catalog->rescues_size() == kMaxRescueReports)
    catalog->mutable_rescues()->DeleteSubrange(0, 1);
  *catalog->add_rescues() = std::move(report);
  return true;
}

}  // namespace

absl::StatusOr<bool> ApplyRescueStep(const catalog::RescueStep& step, uint64_t index,
                                     metalog::State* state) {
  if (step.has_abandon()) return ApplyAbandon(step.abandon(), index, state);
  catalog::Catalog* catalog = state->mutable_catalog();
  if (!catalog->has_rescue() || catalog->rescue().abandoned_at() != step.abandoned_at()) {
    return absl::AlreadyExistsError("the rescue has ended, or has taken in another group");
  }
  switch (step.kind_case()) {
    case RescueStep::kChoose:
      return ApplyChoose(step.choose(), catalog->mutable_rescue());
    case RescueStep::kPlan:
      return ApplyRescuePlan(step.plan(), index, catalog);
    case RescueStep::kOwned:
      return ApplyRescueOwned(step.owned(), index, catalog);
    case RescueStep::kSettled:
      return ApplySettled(step.settled(), catalog->mutable_rescue());
    case RescueStep::kFinish:
      return ApplyFinish(step.finish(), state);
    case RescueStep::kAbandon:
    case RescueStep::KIND_NOT_SET:
      break;
  }
  return absl::InvalidArgumentError("the step of the rescue has no kind");
}

absl::Status CheckSilent(const catalog::RescueStep::Abandon& step, const catalog::Catalog& catalog,
                         const std::vector<rescuepb::HeardGroup>& heard) {
  for (const catalog::LostGroup& lost : step.groups()) {
    const auto report = std::ranges::find(heard, lost.gid(), &rescuepb::HeardGroup::gid);
    if (report == heard.end() || shard::IsAbandoned(catalog, lost.gid())) continue;
    if (report->age_ms() >= shard::kSilentBeforeAbandonMs) continue;
    return absl::FailedPreconditionError(fmt::format(
        "group {} has a leader: it reported to meta {} ms ago", lost.gid(), report->age_ms()));
  }
  return absl::OkStatus();
}

void AbandonMarkedGroups(uint64_t index, metalog::State* state) {
  std::vector<uint64_t> marked;
  for (const catalog::Group& group : state->catalog().groups()) {
    const bool known = shard::FindLost(state->catalog().rescue(), group.gid()) != nullptr;
    if (group.state() == catalog::Group::ABANDONED && !known) marked.push_back(group.gid());
  }
  for (const uint64_t gid : marked) AbandonGroup(gid, index, state);
  // The lost meta group may have planned moves that no cached catalog has.
  if (state->catalog().has_rescue()) {
    state->mutable_catalog()->mutable_rescue()->set_abandoned_at(index);
  }
}

}  // namespace kdb::meta
