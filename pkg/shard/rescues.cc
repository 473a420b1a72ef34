#include "pkg/shard/rescues.h"

namespace kdb::shard {

std::bitset<kSlots> DisputedSlots(const catalog::Catalog& catalog) {
  std::bitset<kSlots> slots;
  auto add = [&slots](uint32_t slot) {
    if (slot < kSlots) slots.set(slot);
  };
  for (const catalog::SlotRange& range : catalog.slots()) {
    if (!IsAbandoned(catalog, range.gid())) continue;
    for (uint32_t slot = range.first(); slot <= range.last() && slot < kSlots; ++slot) add(slot);
  }
  for (const catalog::Move& move : catalog.moves()) {
    if (IsAbandoned(catalog, move.to())) std::ranges::for_each(move.slots(), add);
  }
  std::ranges::for_each(catalog.rescue().left(), add);
  return slots;
}

}  // namespace kdb::shard
