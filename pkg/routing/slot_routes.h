// Which group each slot's ops go to.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "pkg/routing/order/ticket.h"
#include "pkg/shard/slot_table.h"

namespace kdb::routing {

struct SlotRoute {
  shard::SlotOwner owner;
  uint64_t draining = 0;  // the former owner, while it has unresolved ops of the slot
  // The owner refused a logged op of the slot. It stays closed until all batches are answered.
  bool refused = false;
  bool paused = false;     // that op had no other slot: `refused` also lasts until the next retry
  bool abandoned = false;  // the owner is lost for good, and ops fail until a rescue fills the slot

  bool open() const { return owner.gid != 0 && draining == 0 && !refused && !abandoned; }
};

// Not thread-safe.
class SlotRoutes {
 public:
  SlotRoute& operator[](shard::Slot slot) { return slots_[slot]; }
  const SlotRoute& operator[](shard::Slot slot) const { return slots_[slot]; }

  // The newest catalog; null: none yet. The caller passes its owners to Learn.
  const shard::SlotTable* table() const { return table_.get(); }
  void SetTable(std::shared_ptr<const shard::SlotTable> table);
  // Takes a newer owner: true when the group changed.
  bool Learn(shard::Slot slot, const shard::SlotOwner& owner);

  bool any_owner() const { return table_ != nullptr && !table_->serving_groups().empty(); }
  bool several_groups() const { return table_ != nullptr && table_->catalog().groups_size() > 1; }
  bool any_abandoned() const { return any_abandoned_; }
  // Stays true after the group's rescue has ended.
  bool IsAbandoned(uint64_t gid) const;

  bool AreOpen(const Slots& slots) const;
  // Whether one group has all of these slots, or nobody any.
  bool HaveOneOwner(const Slots& slots) const;
  // Whether two groups have some of them; others may have no owner.
  bool SpanGroups(const Slots& slots) const;
  // Returns an abandoned group that owns one of them, or 0.
  uint64_t AbandonedOwner(const Slots& slots) const;

 private:
  std::shared_ptr<const shard::SlotTable> table_;  // all routers share it
  bool any_abandoned_ = false;
  std::array<SlotRoute, shard::kSlots> slots_;
};

}  // namespace kdb::routing
