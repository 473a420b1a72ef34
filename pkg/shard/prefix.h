// The slots in which keys with a common prefix can lie.
#pragma once

#include <cstdint>
#include <string_view>

#include "pkg/shard/database.h"
#include "pkg/shard/slot.h"

namespace kdb::shard {

// The slots from `first` up to `end`, which is not one of them.
struct SlotSpan {
  static SlotSpan Only(Slot slot) { return {slot, static_cast<Slot>(slot + 1)}; }
  bool contains(Slot slot) const { return slot >= first && slot < end; }

  Slot first = 0;
  Slot end = kSlots;
};

// Returns one slot if the database is not 0 or the prefix has a whole hash tag, and else all.
inline SlotSpan SlotsOfPrefix(std::string_view prefix, uint8_t database) {
  const size_t open = prefix.find('{');
  const size_t close = prefix.find('}', open);
  const bool tagged = close != std::string_view::npos && close > open + 1;
  return tagged || database != 0 ? SlotSpan::Only(SlotOf(prefix, database)) : SlotSpan();
}

}  // namespace kdb::shard
