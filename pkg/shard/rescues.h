// Questions about the rescues in a catalog (docs/disaster-recovery.md).
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>

#include "pkg/shard/slot.h"
#include "proto/catalog.pb.h"

namespace kdb::shard {

// Meta abandons no group whose leader has reported within this time. Leaders report every second.
inline constexpr uint64_t kSilentBeforeAbandonMs = 3000;

// Stays true after the rescue has retired the group.
inline bool IsAbandoned(const catalog::Catalog& catalog, uint64_t gid) {
  return std::ranges::binary_search(catalog.abandoned(), gid);
}

// Returns null if the rescue does not have this group.
inline const catalog::LostGroup* FindLost(const catalog::Rescue& rescue, uint64_t gid) {
  const auto found = std::ranges::find(rescue.groups(), gid, &catalog::LostGroup::gid);
  return found == rescue.groups().end() ? nullptr : &*found;
}

// Whether the rescue that is under way fills the slot as move `index`.
inline bool IsBeingRescued(const catalog::Catalog& catalog, Slot slot, uint64_t index) {
  return catalog.rescue().move() == index &&
         std::ranges::binary_search(catalog.rescue().left(), slot);
}

// Returns the slots that an abandoned group owns, may have received, or has left to a rescue.
std::bitset<kSlots> DisputedSlots(const catalog::Catalog& catalog);

}  // namespace kdb::shard
