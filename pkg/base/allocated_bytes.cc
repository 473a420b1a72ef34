#include "pkg/base/allocated_bytes.h"

#include <cstdint>

#include "pkg/base/mallctl.h"

namespace kdb {

std::optional<size_t> AllocatedBytes() {
  if (mallctl == nullptr) return std::nullopt;
  // A write to "epoch" makes jemalloc refresh its statistics.
  uint64_t epoch = 1;
  if (mallctl("epoch", nullptr, nullptr, &epoch, sizeof(epoch)) != 0) return std::nullopt;
  size_t bytes = 0;
  size_t size = sizeof(bytes);
  if (mallctl("stats.allocated", &bytes, &size, nullptr, 0) != 0) return std::nullopt;
  return bytes;
}

}  // namespace kdb
