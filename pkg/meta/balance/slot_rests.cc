#include "pkg/meta/balance/slot_rests.h"

#include <algorithm>

#include "pkg/meta/slot_owners.h"

namespace kdb::meta {

SlotRests::Rests SlotRests::Follow(const catalog::Catalog& catalog, SteadyTime now) {
  const Owners owners = OwnersOf(catalog);
  const uint64_t logged = std::max(kFirstEpoch, catalog.balance().rested_epoch());
  uint64_t oldest_open = UINT64_MAX;
  for (const catalog::Move& move : catalog.moves()) {
    oldest_open = std::min(oldest_open, move.index());
  }
  Rests rests;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const uint64_t epoch = owners[slot].epoch;
    if (seen_[slot].epoch != epoch) seen_[slot] = {.epoch = epoch, .since = now};
    if (epoch <= logged || now - seen_[slot].since >= rest_) continue;
    rests.resting.set(slot);
    oldest_open = std::min(oldest_open, epoch);
  }
  for (const shard::SlotOwner& owner : owners) {
    if (owner.epoch <= logged || owner.epoch >= oldest_open) continue;
    rests.rested_epoch = std::max(rests.rested_epoch, owner.epoch);
  }
  return rests;
}

}  // namespace kdb::meta
