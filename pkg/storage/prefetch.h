// Asks the processor for several places in memory at once, so that their cache misses overlap.
#pragma once

#include <cstddef>
#include <span>

namespace kdb::storage {

inline constexpr size_t kCacheLine = 64;

// Requests `lines` cache lines at each of `places`, and skips null. Collect the places first:
// taking a lock between two requests would wait for each.
template <typename T>
void PrefetchLines(std::span<const T* const> places, size_t lines) {
  for (const T* place : places) {
    for (size_t i = 0; place != nullptr && i < lines; ++i) {
      __builtin_prefetch(reinterpret_cast<const char*>(place) + i * kCacheLine);
    }
  }
  asm volatile("");  // else GCC 12 drops the calls of a function that only prefetches
}

}  // namespace kdb::storage
