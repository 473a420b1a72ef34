// Where the keys of a database are. Database 0 is spread over all slots. Each other one lives in a
// single slot, so all of its commands are atomic on a cluster of any size.
#pragma once

#include <cstdint>
#include <string_view>

#include "pkg/shard/slot.h"

namespace kdb::shard {

inline constexpr Slot kSlotsBetweenDatabases = 64;

// For database 0 this is where commands without keys run.
constexpr Slot SlotOfDatabase(uint8_t database) { return database * kSlotsBetweenDatabases; }
// The database that lives in the slot beside database 0; 0 if there is none.
constexpr uint8_t DatabaseIn(Slot slot) {
  return slot % kSlotsBetweenDatabases == 0 ? slot / kSlotsBetweenDatabases : 0;
}
inline Slot SlotOf(std::string_view key, uint8_t database) {
  return database == 0 ? SlotOf(key) : SlotOfDatabase(database);
}

}  // namespace kdb::shard
