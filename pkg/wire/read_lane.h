// Read batches travel in lanes, so that quick ones never wait behind slow ones. A batch's id tells
// its lane.
#pragma once

#include <cstddef>
#include <cstdint>

#include "pkg/wire/batch.h"

namespace kdb::wire {

enum class ReadLane : uint8_t {
  kFirst,     // the group may answer kByIndex to an op that would wait for its disk
  kWalks,     // for commands that may walk over all keys
  kComplete,  // the group waits for its disk; older proxies use this lane instead of kFirst
};
inline constexpr size_t kReadLanes = 3;

// The lane's later ids count up in steps of 2.
constexpr uint64_t FirstIdOf(ReadLane lane) {
  if (lane == ReadLane::kFirst) return uint64_t{1} << 48;
  return lane == ReadLane::kWalks ? 1 : 2;
}

inline ReadLane LaneOf(uint64_t id) {
  if (OfWalks(id)) return ReadLane::kWalks;
  return id >= FirstIdOf(ReadLane::kFirst) ? ReadLane::kFirst : ReadLane::kComplete;
}

}  // namespace kdb::wire
