#include "pkg/routing/slot_routes.h"

#include <algorithm>
#include <utility>

#include "pkg/shard/rescues.h"

namespace kdb::routing {

// It drops what `moved` has said about slots that an abandoned group gave away or received. The
// other side of such a move may never serve the slot, and only the rescue finds that out.
void SlotRoutes::SetTable(std::shared_ptr<const shard::SlotTable> table) {
  table_ = std::move(table);
  any_abandoned_ = !table_->catalog().abandoned().empty();
  if (!any_abandoned_) return;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    SlotRoute& route = slots_[slot];
    const shard::SlotOwner& listed = table_->owner(slot);
    route.abandoned = IsAbandoned(route.owner.gid);
    if (listed.gid != 0 && (route.abandoned || IsAbandoned(listed.gid))) route.owner.epoch = 0;
    if (route.abandoned) route.refused = route.paused = false;
  }
}

bool SlotRoutes::IsAbandoned(uint64_t gid) const {
  return any_abandoned_ && shard::IsAbandoned(table_->catalog(), gid);
}

bool SlotRoutes::Learn(shard::Slot slot, const shard::SlotOwner& owner) {
  SlotRoute& route = slots_[slot];
  if (owner.epoch <= route.owner.epoch) return false;
  const bool changed = owner.gid != route.owner.gid;
  route.owner = owner;
  route.abandoned = IsAbandoned(owner.gid);
  if (changed) route.refused = route.paused = false;
  return changed;
}

bool SlotRoutes::HaveOneOwner(const Slots& slots) const {
  return std::all_of(slots.begin(), slots.end(), [&](shard::Slot slot) {
    return slots_[slot].owner.gid == slots_[slots.front()].owner.gid;
  });
}

bool SlotRoutes::SpanGroups(const Slots& slots) const {
  uint64_t first = 0;
  for (shard::Slot slot : slots) {
    const uint64_t gid = slots_[slot].owner.gid;
    if (gid != 0 && first != 0 && gid != first) return true;
    if (first == 0) first = gid;
  }
  return false;
}

uint64_t SlotRoutes::AbandonedOwner(const Slots& slots) const {
  for (shard::Slot slot : slots) {
    if (slots_[slot].abandoned) return slots_[slot].owner.gid;
  }
  return 0;
}

bool SlotRoutes::AreOpen(const Slots& slots) const {
  return std::ranges::all_of(slots, [this](shard::Slot slot) { return slots_[slot].open(); });
}

}  // namespace kdb::routing
