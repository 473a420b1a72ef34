// Measures the processor time of a sample of ops, by partition. No result of an op depends on it.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "pkg/base/clock.h"
#include "pkg/base/sampler.h"
#include "pkg/kv/load/op_timer.h"
#include "pkg/storage/partition_sizes.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {

using PartitionTimes = std::array<Clock::Duration, storage::kPartitions>;

// Thread-safe.
class LoadMeter {
 public:
  // `clock` outlives it.
  explicit LoadMeter(const Clock& clock) : clock_(clock) {}

  // Returns the estimated times since the last call. Call it about once a second. Without calls,
  // as on a follower, the sample shrinks to one op in 1,024.
  PartitionTimes Take();
  // Forgets the times, and starts again with every op.
  void Restart();

 private:
  friend class OpTimer;

  void Add(const wire::Op& op, Clock::Duration time);

  const Clock& clock_;
  Sampler sampler_;
  std::array<std::atomic<int64_t>, storage::kPartitions> nanoseconds_ = {};
  std::atomic<uint64_t> batches_ = 0;
};

}  // namespace kdb::kv
