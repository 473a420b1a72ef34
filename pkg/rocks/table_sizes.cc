#include "pkg/rocks/table_sizes.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "pkg/base/coding.h"
#include "pkg/storage/partition_sizes.h"

namespace kdb::rocks {
namespace {

constexpr char kSizesProperty[] = "kdb.sizes.1";

class SizesCollector final : public rocksdb::TablePropertiesCollector {
 public:
  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber,
                             uint64_t file_size) override {
    if (file_size > file_size_) {
      // A block was written, so its size after compression is known.
      ScaleTo(file_size - file_size_, block_);
      EndBlock();
      file_size_ = file_size;
    }
    if (type == rocksdb::kEntryRangeDeletion) return rocksdb::Status::OK();
    const size_t partition = storage::PartitionOfRecord({key.data(), key.size()});
    AddSize(block_, partition, key.size() + value.size());
    if (type == rocksdb::kEntryBlobIndex)
      sizes_[partition] += SizeOfBlob({value.data(), value.size()});
    return rocksdb::Status::OK();
  }
  // RocksDB may call this more than once. The last block counts as if it were not compressed.
  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    EndBlock();
    std::string& property = (*properties)[kSizesProperty];
    property.clear();
    for (size_t partition = 0; partition < sizes_.size(); ++partition) {
      if (sizes_[partition] == 0) continue;
      AppendVarint(property, partition);
      AppendVarint(property, sizes_[partition]);
    }
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return kSizesProperty; }

 private:
  void EndBlock() {
    for (const SizeRow& row : block_) sizes_[row.partition] += row.bytes;
    block_.clear();
  }

  storage::PartitionSizes sizes_ = {};
  SizeRows block_;
  uint64_t file_size_ = 0;
};

class SizesFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new SizesCollector();
  }
  const char* Name() const override { return kSizesProperty; }
};

}  // namespace

// RocksDB's reference to a blob is the byte 1, then varints: the file, the offset and the size.
uint64_t SizeOfBlob(std::string_view reference) {
  if (!reference.starts_with('\x01')) return 0;
  ByteReader in(reference.substr(1));
  in.Varint();
  in.Varint();
  return in.Varint();
}

void ScaleTo(uint64_t total, SizeRows& rows) {
  uint64_t sum = 0;
  for (const SizeRow& row : rows) sum += row.bytes;
  const double factor = static_cast<double>(total) / std::max(static_cast<double>(sum), 1.0);
  for (SizeRow& row : rows)
    row.bytes = static_cast<uint64_t>(static_cast<double>(row.bytes) * factor);
}

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewTableSizesFactory() {
  return std::make_shared<SizesFactory>();
}

std::optional<SizeRows> SizesOfTable(const rocksdb::TableProperties& table) {
  const auto property = table.user_collected_properties.find(kSizesProperty);
  if (property == table.user_collected_properties.end()) return std::nullopt;
  SizeRows rows;
  for (ByteReader in(property->second); !in.done();) {
    const uint64_t partition = in.Varint(), bytes = in.Varint();
    if (!in.ok() || partition >= storage::kPartitions) return std::nullopt;
    AddSize(rows, partition, bytes);
  }
  return rows;
}

}  // namespace kdb::rocks
