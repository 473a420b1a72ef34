// How fast a replica reads its state to hash it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace kdb::hashcheck {

inline constexpr size_t kStepBytes = 256 << 10;

// Returns the pause after a step that read `bytes`. A rate of 0 means no limit.
inline std::chrono::nanoseconds Pause(size_t bytes, uint64_t bytes_per_second) {
  if (bytes_per_second == 0) return std::chrono::nanoseconds(0);
  return std::chrono::nanoseconds(bytes * 1'000'000'000 / bytes_per_second);
}

}  // namespace kdb::hashcheck
