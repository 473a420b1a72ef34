// Reads the keys and bytes of a group's slots and databases.
#pragma once

#include <array>
#include <cstdint>

#include "absl/status/statusor.h"
#include "pkg/kv/shard_state.h"
#include "pkg/storage/partition_sizes.h"

namespace kdb::kv {

// The data of a group at about one moment. The arrays are by partition.
struct Holdings {
  exec::SlotSet owned;  // frozen slots, too
  std::array<uint64_t, storage::kPartitions> keys = {};
  storage::PartitionSizes bytes = {};  // live; at most the measured size, if there is a limit
  uint64_t expired_keys = 0;           // since the group was created
};
// Errors are the engine's.
absl::StatusOr<Holdings> HoldingsOf(const ShardState& state);

}  // namespace kdb::kv
