#include "cmd/process/disk_sizes.h"

#include <algorithm>

namespace kdb::process {

DiskSizes DiskSizesFor(uint64_t disk_bytes) {
  constexpr uint64_t kMebibyte = 1 << 20;
  const uint64_t total = std::max(disk_bytes, kMebibyte);
  const uint64_t share = std::max(total / 64 / kMebibyte, uint64_t{1}) * kMebibyte;
  // Growth is refused this far from the end. That leaves room for a compaction, or for the largest
  // value in the log and in the state.
  const uint64_t headroom = std::clamp(total / 4, 12 * kMebibyte, 40 * kMebibyte);
  return {.segment_size = share,
          .flush_log = share,
          .log_keep = 2 * share,
          .record_cache = share,
          // The log takes no new segment out of the last 4 MiB.
          .reserve = std::max(2 * share, 5 * kMebibyte),
          .disk_full = 100 - std::min<uint64_t>(100 * headroom / total, 75)};
}

}  // namespace kdb::process
