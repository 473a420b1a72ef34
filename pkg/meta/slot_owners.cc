#include "pkg/meta/slot_owners.h"

#include <algorithm>
#include <vector>

namespace kdb::meta {

Owners OwnersOf(const catalog::Catalog& catalog) {
  Owners owners{};
  for (const catalog::SlotRange& range : catalog.slots()) {
    for (uint32_t s = range.first(); s <= range.last() && s < shard::kSlots; ++s) {
      owners[s] = {.gid = range.gid(), .epoch = range.epoch()};
    }
  }
  return owners;
}

void SetOwners(const Owners& owners, catalog::Catalog* catalog) {
  const std::vector<catalog::SlotRange> ranges = shard::ToRanges(owners);
  catalog->mutable_slots()->Assign(ranges.begin(), ranges.end());
}

shard::SlotGroups AssignedGroups(const metalog::State& state) {
  const Owners owners = OwnersOf(state.catalog());
  shard::SlotGroups groups{};
  for (size_t slot = 0; slot < owners.size(); ++slot) groups[slot] = owners[slot].gid;
  for (const metalog::Assignment& assignment : state.assignments()) {
    for (uint32_t slot : assignment.slots()) groups[slot] = assignment.gid();
  }
  return groups;
}

bool IsInUse(const metalog::State& state, uint64_t gid) {
  const auto gives = [gid](const auto& slots) { return slots.gid() == gid; };
  const auto joins = [gid](const catalog::Move& m) { return m.from() == gid || m.to() == gid; };
  const catalog::Catalog& catalog = state.catalog();
  return std::any_of(catalog.slots().begin(), catalog.slots().end(), gives) ||
         std::any_of(state.assignments().begin(), state.assignments().end(), gives) ||
         std::any_of(catalog.moves().begin(), catalog.moves().end(), joins);
}

}  // namespace kdb::meta
