// Which group each slot's ops go to, and the ops that no group takes now.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "pkg/routing/shard_op.h"
#include "pkg/shard/slot_table.h"

namespace kdb::routing {

struct SlotRoute {
  shard::SlotOwner owner;
  uint64_t draining = 0;  // the former owner, while it has unresolved ops of the slot
  // The owner refused a logged op of the slot. It stays closed until all batches are answered.
  bool refused = false;
  bool paused = false;     // that op had no other slot: `refused` also lasts until the next retry
  bool abandoned = false;  // the owner is lost for good, and ops fail until a rescue fills the slot
  uint64_t first_parked = UINT64_MAX;   // the lowest number among parked ops of the slot
  uint64_t first_outside = UINT64_MAX;  // the same without the ops in rounds

  bool open() const { return owner.gid != 0 && draining == 0 && !refused && !abandoned; }
};

// Not thread-safe.
class SlotRoutes {
 public:
  SlotRoute& operator[](shard::Slot slot) { return slots_[slot]; }
  const SlotRoute& operator[](shard::Slot slot) const { return slots_[slot]; }

  // Takes a newer owner: true when the group changed.
  bool Learn(shard::Slot slot, const shard::SlotOwner& owner);
  // Whether one group has all of these slots, or nobody any.
  bool HaveOneOwner(const ShardOp::Slots& slots) const;
  // Whether two groups have some of them; others may have no owner.
  bool SpanGroups(const ShardOp::Slots& slots) const;
  // Returns an abandoned group that owns one of them, or 0.
  uint64_t AbandonedOwner(const ShardOp::Slots& slots) const;

  // Whether `op`, which is not parked, has to be: a slot is not open, or an older op of the client
  // may wait for the slot and another one. A script counts as using every slot. That must not hold
  // up other clients.
  bool MustWait(const ShardOp& op) const;
  // The second reason alone.
  bool BehindParked(const ShardOp& op) const;
  // The same for an op that wants to join a round: ops in rounds do not count.
  bool BehindOutsider(const ShardOp& op) const;
  void Park(OpPtr op);
  // Ends the rest of all refused ops, and the pause of all slots.
  void Wake();
  size_t parked() const { return parked_.size(); }
  // All, in the order submitted. Those that still have to wait are parked again, in that order.
  std::vector<OpPtr> TakeParked();
  // Those in front that are unwanted and in no round. The others follow at the latest with the last
  // one.
  std::vector<OpPtr> TakeUnwanted();

 private:
  std::array<SlotRoute, shard::kSlots> slots_;
  OpQueue parked_;
};

}  // namespace kdb::routing
