// The sizes of the newest records in one generation of the write buffer.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "pkg/storage/partition_sizes.h"

namespace kdb::storage {

// One thread changes it, and any may read it.
class BufferedSizes {
 public:
  // The key now takes `bytes`. It took `old_bytes` since `old_moment`.
  void Replace(std::string_view key, size_t bytes, size_t old_bytes, uint64_t old_moment) {
    constexpr auto kRelaxed = std::memory_order_relaxed;
    Count& count = counts_[PartitionOfRecord(key)];
    if (old_moment < count.emptied_at.load(kRelaxed)) old_bytes = 0;
    count.bytes.store(count.bytes.load(kRelaxed) + bytes - old_bytes, kRelaxed);
  }
  // Ignores partitions that lose only some records. `moment` is positive.
  void DeleteRange(std::string_view begin, std::string_view end, uint64_t moment) {
    const PartitionSet emptied = PartitionsWithin(begin, end);
    for (size_t i = 0; i < kPartitions; ++i) {
      if (!emptied[i]) continue;
      counts_[i].bytes = 0;
      counts_[i].emptied_at = moment;
    }
  }
  // Applies this generation to the sizes of the records below it.
  void AddTo(PartitionSizes& sizes) const {
    for (size_t i = 0; i < kPartitions; ++i) {
      sizes[i] = (counts_[i].emptied_at == 0 ? sizes[i] : 0) + counts_[i].bytes;
    }
  }

 private:
  struct Count {
    std::atomic<uint64_t> bytes = 0;
    std::atomic<uint64_t> emptied_at = 0;
  };

  std::array<Count, kPartitions> counts_;
};

}  // namespace kdb::storage
