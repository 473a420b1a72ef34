// Shares the replayer's memory among its copies, which are all open at once.
#pragma once

#include <algorithm>
#include <cstddef>

namespace kdb::backup {

// The memory suffices for this many copies with caches, buffers and notes of the full size.
inline constexpr int kFullSizeCopies = 4;
// A smaller cache would hold no block, and smaller notes not one second of a busy group.
inline constexpr int kLargestCopyDivisor = 8;

// Each of `copies` copies gets the full sizes divided by the result.
constexpr size_t CopyMemoryDivisor(int copies) {
  const int divisor = (copies + kFullSizeCopies - 1) / kFullSizeCopies;
  return static_cast<size_t>(std::clamp(divisor, 1, kLargestCopyDivisor));
}

}  // namespace kdb::backup
