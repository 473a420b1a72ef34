// A write batch for RocksDB, which also adds up its bytes by partition.
#pragma once

#include <rocksdb/write_batch.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/rocks/rocks_readers.h"
#include "pkg/rocks/table_sizes.h"
#include "pkg/storage/engine.h"

namespace kdb::rocks {

// `key` is not empty.
inline std::string ShortlyBefore(std::string_view key) {
  std::string before(key.substr(0, key.size() - 1));
  if (key.back() != '\0') before += {static_cast<char>(key.back() - 1), '\xff'};
  return before;
}

class Batch final : public storage::WriteBatch {
 public:
  void Put(std::string_view key, std::string_view value) override {
    Note(batch_.Put(ToSlice(key), ToSlice(value)));
    AddSize(sizes_, storage::PartitionOfRecord(key), key.size() + value.size());
  }
  void Delete(std::string_view key) override { Note(batch_.Delete(ToSlice(key))); }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    if (begin >= end) return;
    Note(batch_.DeleteRange(ToSlice(begin), ToSlice(end)));
    // RocksDB cuts tables only between records. With a tombstone at each end, the range can get a
    // table of its own, whose compaction rewrites nothing else.
    Note(batch_.Delete(ToSlice(begin)));
    Note(batch_.Delete(std::max(std::string(begin), ShortlyBefore(end))));
    ++range_deletes_;
    const storage::PartitionSet emptied = storage::PartitionsWithin(begin, end);
    std::erase_if(sizes_, [&](const SizeRow& row) { return emptied[row.partition]; });
    emptied_ |= emptied;
  }
  void Clear() override {
    batch_.Clear();
    range_deletes_ = 0;
    sizes_.clear();
    emptied_.reset();
    status_ = rocksdb::Status::OK();
  }
  size_t bytes() const override { return batch_.GetDataSize(); }
  size_t count() const override { return batch_.Count() - 2 * range_deletes_; }

  rocksdb::WriteBatch& batch() { return batch_; }
  size_t range_deletes() const { return range_deletes_; }
  const SizeRows& sizes() const { return sizes_; }
  const storage::PartitionSet& emptied() const { return emptied_; }
  const rocksdb::Status& status() const { return status_; }

 private:
  void Note(rocksdb::Status status) {
    if (status_.ok()) status_ = std::move(status);
  }

  rocksdb::WriteBatch batch_;
  size_t range_deletes_ = 0;
  SizeRows sizes_;
  storage::PartitionSet emptied_;
  rocksdb::Status status_;  // the first error: a record of 4 GiB or more
};

}  // namespace kdb::rocks
