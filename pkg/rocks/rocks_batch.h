// A write batch for RocksDB, which also adds up its bytes by partition.
#pragma once

#include <rocksdb/write_batch.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/rocks/rocks_readers.h"
#include "pkg/rocks/table_sizes.h"
#include "pkg/storage/deleted_ranges.h"
#include "pkg/storage/engine.h"

namespace kdb::rocks {

// `key` is not empty.
inline std::string ShortlyBefore(std::string_view key) {
  std::string before(key.substr(0, key.size() - 1));
  if (key.back() != '\0') before += {static_cast<char>(key.back() - 1), '\xff'};
  return before;
}

// It borrows changes for as long as they could be a table (ingestion.h): they follow only range
// deletions, and their keys ascend. Any other change first copies them into RocksDB's batch.
class Batch final : public storage::WriteBatch {
 public:
  struct KeyChange {
    std::string_view key;
    std::optional<std::string_view> value;  // none: the key is deleted
  };

  void Put(std::string_view key, std::string_view value) override {
    Add({key, value});
    AddSize(sizes_, storage::PartitionOfRecord(key), key.size() + value.size());
  }
  void Delete(std::string_view key) override { Add({key, std::nullopt}); }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    if (begin >= end) return;
    CopyBorrowed();
    Note(batch_.DeleteRange(ToSlice(begin), ToSlice(end)));
    // RocksDB cuts tables only between records. With a tombstone at each end, the range can get a
    // table of its own, whose compaction rewrites nothing else.
    Note(batch_.Delete(ToSlice(begin)));
    Note(batch_.Delete(std::max(std::string(begin), ShortlyBefore(end))));
    ranges_.emplace_back(begin, end);
    const storage::PartitionSet emptied = storage::PartitionsWithin(begin, end);
    std::erase_if(sizes_, [&](const SizeRow& row) { return emptied[row.partition]; });
    emptied_ |= emptied;
  }
  void SetBorrowing(bool borrowing) override { borrowing_ = borrowing; }
  void Clear() override {
    batch_.Clear();
    borrowed_.clear();
    borrowed_bytes_ = 0;
    ranges_.clear();
    sizes_.clear();
    emptied_.reset();
    status_ = rocksdb::Status::OK();
  }
  size_t bytes() const override { return batch_.GetDataSize() + borrowed_bytes_; }
  size_t count() const override { return batch_.Count() - 2 * ranges_.size() + borrowed_.size(); }

  // Afterwards batch() has all changes.
  void CopyBorrowed() {
    for (; !borrowed_.empty(); borrowed_.pop_front()) Copy(borrowed_.front());
    borrowed_bytes_ = 0;
  }
  rocksdb::WriteBatch& batch() { return batch_; }
  // If there are any, these and the ranges are all changes.
  const std::deque<KeyChange>& borrowed() const { return borrowed_; }
  size_t borrowed_bytes() const { return borrowed_bytes_; }
  const std::vector<storage::KeyRange>& ranges() const { return ranges_; }
  const SizeRows& sizes() const { return sizes_; }
  const storage::PartitionSet& emptied() const { return emptied_; }
  const rocksdb::Status& status() const { return status_; }

 private:
  void Add(const KeyChange& change) {
    if (borrowing_ && CanBorrow(change.key)) {
      borrowed_.push_back(change);
      borrowed_bytes_ += change.key.size() + change.value.value_or("").size();
      return;
    }
    CopyBorrowed();
    Copy(change);
  }
  bool CanBorrow(std::string_view key) const {
    return borrowed_.empty() ? count() == ranges_.size() : borrowed_.back().key < key;
  }
  void Copy(const KeyChange& change) {
    Note(change.value ? batch_.Put(ToSlice(change.key), ToSlice(*change.value))
                      : batch_.Delete(ToSlice(change.key)));
  }
  void Note(rocksdb::Status status) {
    if (status_.ok()) status_ = std::move(status);
  }

  rocksdb::WriteBatch batch_;
  bool borrowing_ = false;
  std::deque<KeyChange> borrowed_;
  size_t borrowed_bytes_ = 0;
  std::vector<storage::KeyRange> ranges_;
  SizeRows sizes_;
  storage::PartitionSet emptied_;
  rocksdb::Status status_;  // the first error: a record of 4 GiB or more
};

}  // namespace kdb::rocks
