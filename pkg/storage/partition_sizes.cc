#include "pkg/storage/partition_sizes.h"

#include <algorithm>
#include <memory>

#include "pkg/base/status.h"
#include "pkg/storage/engine.h"

namespace kdb::storage {
namespace {

// Returns the first three bytes as a number. Missing ones count as 0.
size_t PrefixNumber(std::string_view key) {
  size_t number = 0;
  for (size_t i = 0; i < 3; ++i) {
    number = number << 8 | (i < key.size() ? static_cast<uint8_t>(key[i]) : 0U);
  }
  return number;
}

std::string PrefixBytes(size_t number) {
  return {static_cast<char>(number >> 16), static_cast<char>(number >> 8),
          static_cast<char>(number)};
}

std::pair<size_t, size_t> PrefixesOfPartition(size_t partition) {
  const size_t database = partition - std::min(partition, kSlotPartitions);
  const size_t slot = database == 0 ? partition : database * kDatabaseStride;
  const size_t first = slot << 8 | database << 4;
  return {first, first + 0x10};
}

}  // namespace

std::pair<std::string, std::string> RangeOfPartition(size_t partition) {
  const auto [first, end] = PrefixesOfPartition(partition);
  return {PrefixBytes(first), PrefixBytes(end)};
}

PartitionSet PartitionsWithin(std::string_view begin, std::string_view end) {
  const size_t from = PrefixNumber(begin) + (begin.size() > 3 ? 1 : 0), to = PrefixNumber(end);
  PartitionSet within;
  for (size_t slot = from >> 8; slot <= to >> 8 && slot < kSlotPartitions; ++slot) {
    for (const size_t partition : {slot, PartitionAt(slot, slot / kDatabaseStride)}) {
      const auto [first, behind] = PrefixesOfPartition(partition);
      within[partition] = from <= first && behind <= to;
    }
  }
  return within;
}

absl::StatusOr<PartitionSizes> SizesByScan(const Reader& reader) {
  PartitionSizes sizes = {};
  const std::unique_ptr<Iterator> it = reader.NewScan({}, {});
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    sizes[PartitionOfRecord(it->key())] += it->key().size() + it->value().size();
  }
  KDB_RETURN_IF_ERROR(it->status());
  return sizes;
}

}  // namespace kdb::storage
