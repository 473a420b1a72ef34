// How much of a disk compactions may use, and how urgently they must free some.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>

#include "pkg/env/file_system.h"
#include "pkg/rocks/rocks_engine.h"

namespace kdb::rocks {

struct DiskRoom {
  enum class Pressure : uint8_t { kNone, kShort, kFull };

  Pressure pressure = Pressure::kNone;
  uint64_t bytes = UINT64_MAX;  // free, without the server's reserve
  uint64_t with_reserve = UINT64_MAX;
};
// Thread-safe.
using MeasureRoom = std::function<DiskRoom()>;

// A disk is short of room with less than a fifth free. A small disk needs more, because its server
// refuses writes earlier (cmd/process/disk_sizes.h).
constexpr uint64_t AmpleRoomOn(uint64_t total_bytes) {
  return std::max(total_bytes / 5, std::clamp<uint64_t>(total_bytes / 3, 16 << 20, 56 << 20));
}

constexpr DiskRoom RoomOn(const FileSystem::Space& space, const DiskLimits& limits) {
  if (space.total_bytes == 0) return {};
  const uint64_t free = space.available_bytes;
  const uint64_t least_free = space.total_bytes / 100 * (100 - limits.full_percent);
  DiskRoom room{.bytes = free - std::min(free, limits.reserve_bytes), .with_reserve = free};
  if (free < AmpleRoomOn(space.total_bytes)) room.pressure = DiskRoom::Pressure::kShort;
  if (free <= std::max(least_free, 2 * limits.reserve_bytes)) {
    room.pressure = DiskRoom::Pressure::kFull;
  }
  return room;
}

// A member that falls behind needs room for a snapshot beside its state, and dead bytes can make
// the sender's state a third larger. So room is also short if only dead bytes would keep a snapshot
// out.
constexpr DiskRoom BesideSnapshot(DiskRoom room, uint64_t state_bytes, uint64_t dead_bytes) {
  if (dead_bytes > state_bytes / 10 && room.bytes < state_bytes / 3 * 4 &&
      state_bytes <= room.bytes + 2 * dead_bytes) {
    room.pressure = std::max(room.pressure, DiskRoom::Pressure::kShort);
  }
  return room;
}

}  // namespace kdb::rocks
