// Sizes of records by partition. A partition has the records of one database in one slot, and is
// named by the first 20 bits of their keys (pkg/exec/FORMAT.md).
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

namespace kdb::storage {

class Reader;

// Database 0 has a partition in each slot, with the slot's number. Database n has one, in slot
// 64 n, with the number kSlotPartitions + n.
inline constexpr size_t kSlotPartitions = 1024;
inline constexpr size_t kDatabaseStride = 64;
inline constexpr size_t kOtherRecords = kSlotPartitions;  // stands for keys outside all slots
inline constexpr size_t kPartitions = kSlotPartitions + 16;

using PartitionSizes = std::array<uint64_t, kPartitions>;  // bytes
using PartitionSet = std::bitset<kPartitions>;

// A database that does not live in the slot counts as database 0.
constexpr size_t PartitionAt(size_t slot, size_t database) {
  if (slot >= kSlotPartitions) return kOtherRecords;
  return database != 0 && slot == database * kDatabaseStride ? kSlotPartitions + database : slot;
}
constexpr size_t PartitionOfRecord(std::string_view key) {
  if (key.size() < 3) return kOtherRecords;
  const auto byte = [key](size_t at) -> size_t { return static_cast<uint8_t>(key[at]); };
  return PartitionAt(byte(0) << 8 | byte(1), byte(2) >> 4);
}

// Returns the partition's keys as [first, second).
std::pair<std::string, std::string> RangeOfPartition(size_t partition);
// Returns the partitions that lie wholly in [begin, end).
PartitionSet PartitionsWithin(std::string_view begin, std::string_view end);
// Reads all records, and adds up their keys and values.
absl::StatusOr<PartitionSizes> SizesByScan(const Reader& reader);

}  // namespace kdb::storage
