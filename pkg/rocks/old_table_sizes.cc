#include "pkg/rocks/old_table_sizes.h"

#include <rocksdb/utilities/debug.h>

#include <algorithm>
#include <cstdint>

#include "pkg/base/status.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/storage/partition_sizes.h"

namespace kdb::rocks {
namespace {

// Extrapolates from the partition's first records, without reading a blob.
absl::StatusOr<uint64_t> GuessBlobBytes(rocksdb::DB& db, const rocksdb::Range& range,
                                        uint64_t table_bytes) {
  constexpr size_t kSampledRecords = 32;
  constexpr int kBlobReference = 0x11;  // RocksDB's kTypeBlobIndex
  std::vector<rocksdb::KeyVersion> records;
  KDB_RETURN_IF_ERROR(FromRocks(
      rocksdb::GetAllKeyVersions(&db, range.start, range.limit, kSampledRecords, &records)));
  uint64_t blobs = 0, sampled = 1;
  for (const rocksdb::KeyVersion& record : records) {
    sampled += record.user_key.size() + record.value.size();
    if (record.type == kBlobReference) blobs += SizeOfBlob(record.value);
  }
  return records.size() < kSampledRecords ? blobs : blobs * (1 + table_bytes / sampled);
}

// Splits `bytes` among the partitions in the table's key range, in the proportions of `shares`.
SizeRows SplitOverTable(const rocksdb::LiveFileMetaData& file, uint64_t bytes,
                        const storage::PartitionSizes& shares) {
  SizeRows rows;
  for (size_t i = 0; i < storage::kPartitions; ++i) {
    const auto [first, end] = storage::RangeOfPartition(i);
    if (first <= file.largestkey && file.smallestkey < end) AddSize(rows, i, shares[i] + 1);
  }
  ScaleTo(bytes, rows);
  return rows;
}

}  // namespace

absl::StatusOr<std::vector<SizeRows>> EstimateTableSizes(
    rocksdb::DB& db, const std::vector<rocksdb::LiveFileMetaData>& files) {
  uint64_t blobs = 0, garbage = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveBlobFileSize, &blobs);
  db.GetIntProperty(rocksdb::DB::Properties::kLiveBlobFileGarbageSize, &garbage);
  storage::PartitionSizes in_tables = {}, in_blobs = {};
  for (size_t i = 0; i < storage::kPartitions; ++i) {
    const auto [first, end] = storage::RangeOfPartition(i);
    const rocksdb::Range range(first, end);
    KDB_RETURN_IF_ERROR(FromRocks(db.GetApproximateSizes(&range, 1, &in_tables[i])));
    if (blobs == 0) continue;
    KDB_ASSIGN_OR_RETURN(in_blobs[i], GuessBlobBytes(db, range, in_tables[i]));
  }
  // The tables that refer to blobs share them by their own sizes.
  double referring = 1;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (file.oldest_blob_file_number != 0) referring += static_cast<double>(file.size);
  }
  const double blobs_per_byte = static_cast<double>(blobs - std::min(garbage, blobs)) / referring;
  std::vector<SizeRows> tables;
  for (const rocksdb::LiveFileMetaData& file : files) {
    SizeRows& rows = tables.emplace_back(SplitOverTable(file, file.size, in_tables));
    if (file.oldest_blob_file_number == 0) continue;
    const auto share = static_cast<uint64_t>(blobs_per_byte * static_cast<double>(file.size));
    for (const SizeRow& row : SplitOverTable(file, share, in_blobs)) rows.push_back(row);
  }
  return tables;
}

}  // namespace kdb::rocks
