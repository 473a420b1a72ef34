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

LogRetention LogRetentionFor(const LogResources& has) {
  constexpr uint64_t kUsualBytes = uint64_t{4} << 30;
  constexpr uint64_t kMostBytes = uint64_t{64} << 30;
  constexpr uint64_t kIndexBytesPerEntry = 24;
  const uint64_t share = has.disk_bytes / 20 >> 20 << 20;
  const uint64_t segments = std::min<uint64_t>(has.descriptors / 16, 2048);
  return {.hold_bytes =
              std::clamp(std::min(share, segments * has.segment_bytes), kUsualBytes, kMostBytes),
          .absent_bytes = std::min(share, kUsualBytes),
          .hold_entries = std::max<uint64_t>(has.memory_bytes / 16 / kIndexBytesPerEntry, 8 << 20)};
}

}  // namespace kdb::process
