#include "pkg/rocks/rocks_readers.h"

#include <chrono>

#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/storage/failed_iterator.h"

namespace kdb::rocks {
namespace {

std::string_view ToView(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

class RocksIterator final : public storage::Iterator {
 public:
  RocksIterator(rocksdb::DB& db, rocksdb::ReadOptions options, std::string_view lower,
                std::string_view upper)
      : lower_(lower), upper_(upper), lower_slice_(lower_), upper_slice_(upper_) {
    if (!lower_.empty()) options.iterate_lower_bound = &lower_slice_;
    if (!upper_.empty()) options.iterate_upper_bound = &upper_slice_;
    it_.reset(db.NewIterator(options));
  }

  bool Valid() const override { return it_->Valid(); }
  void SeekToFirst() override { Move().SeekToFirst(); }
  void SeekToLast() override { Move().SeekToLast(); }
  // RocksDB steps one by one over records that are range-deleted or newer than the snapshot. A
  // caller that seeks once for each slot would pass the same ones every time, so a seek that cannot
  // move the iterator is left out.
  void Seek(std::string_view key) override {
    if (EndsHere(key)) return;
    it_->Seek(ToSlice(key));
    sought_ = key;
    at_sought_ = true;
  }
  void SeekForPrev(std::string_view key) override { Move().SeekForPrev(ToSlice(key)); }
  void Next() override { Move().Next(); }
  void Prev() override { Move().Prev(); }
  std::string_view key() const override { return ToView(it_->key()); }
  std::string_view value() const override { return ToView(it_->value()); }
  absl::Status status() const override { return FromRocks(it_->status()); }

 private:
  rocksdb::Iterator& Move() {
    at_sought_ = false;
    return *it_;
  }
  // Tells whether a seek of `target` would end where the last one did.
  bool EndsHere(std::string_view target) const {
    if (!at_sought_ || target < sought_) return false;
    return Valid() ? target <= key() : it_->status().ok();
  }

  const std::string lower_;
  const std::string upper_;
  const rocksdb::Slice lower_slice_;
  const rocksdb::Slice upper_slice_;
  std::unique_ptr<rocksdb::Iterator> it_;
  std::string sought_;
  bool at_sought_ = false;  // the last move was a seek of sought_
};

// Keeps RocksDB 7.8 from reading files. With the tier alone it still reads partitions of an index,
// so the options also have a deadline that has passed.
rocksdb::ReadOptions FromMemory() {
  rocksdb::ReadOptions options;
  options.read_tier = rocksdb::kBlockCacheTier;
  options.deadline = std::chrono::microseconds(1);
  return options;
}

absl::StatusOr<bool> GetFromMemory(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                   std::string_view key, std::string* value) {
  value->clear();
  const rocksdb::Status status = db.Get(options, ToSlice(key), value);
  if (status.IsNotFound()) return false;
  if (!status.ok()) return FromRocks(status);
  // If the key's table is not open, RocksDB says OK and leaves the value alone. A large value
  // counts as a miss even before it is flushed to a blob file.
  if (value->empty() || value->size() >= kMinBlobBytes) {
    return absl::OutOfRangeError("not in memory");
  }
  return true;
}

class RocksSnapshot final : public storage::Reader {
 public:
  RocksSnapshot(rocksdb::DB& db, const RangeDeletes& range_deletes, Level0& level0)
      : db_(db), range_deletes_(range_deletes), level0_(level0) {
    options_.snapshot = db_.GetSnapshot();
  }
  ~RocksSnapshot() override { db_.ReleaseSnapshot(options_.snapshot); }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    level0_.NoteGet();
    return GetFrom(db_, options_, key, value);
  }
  absl::StatusOr<bool> GetSmall(std::string_view key, std::string* value) const override {
    const WithoutBlobs small;
    absl::StatusOr<bool> found = Get(key, value);
    if (!found.ok() || !*found || value->size() < kMinBlobBytes) return found;
    // RocksDB has copied it from a memtable. The caller must not keep it while it waits for others.
    return absl::OutOfRangeError("a large value");
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    return NewIterator(lower, upper, /*fill_cache=*/true);
  }
  std::unique_ptr<storage::Iterator> NewScan(std::string_view lower,
                                             std::string_view upper) const override {
    return NewIterator(lower, upper, /*fill_cache=*/false);
  }

 private:
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower, std::string_view upper,
                                                 bool fill_cache) const {
    level0_.NoteIterator();
    rocksdb::ReadOptions options = options_;
    options.fill_cache = fill_cache;
    options.ignore_range_deletions = !range_deletes_.MayExist();
    return std::make_unique<RocksIterator>(db_, options, lower, upper);
  }

  rocksdb::DB& db_;
  const RangeDeletes& range_deletes_;
  Level0& level0_;
  rocksdb::ReadOptions options_;
};

class RocksMemorySnapshot final : public storage::Reader {
 public:
  RocksMemorySnapshot(rocksdb::DB& db, Level0& level0) : db_(db), level0_(level0) {
    options_.snapshot = db_.GetSnapshot();
  }
  ~RocksMemorySnapshot() override { db_.ReleaseSnapshot(options_.snapshot); }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    level0_.NoteGet();
    return GetFromMemory(db_, options_, key, value);
  }
  // An iterator might pass over a block that memory lacks, without an error (range_deletes.h).
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view,
                                                 std::string_view) const override {
    return std::make_unique<storage::FailedIterator>(absl::OutOfRangeError("not in memory"));
  }

 private:
  rocksdb::DB& db_;
  Level0& level0_;
  rocksdb::ReadOptions options_ = FromMemory();
};

}  // namespace

absl::StatusOr<bool> GetFrom(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                             std::string_view key, std::string* value) {
  rocksdb::Status status = db.Get(options, ToSlice(key), value);
  if (status.ok()) return true;
  if (status.IsNotFound()) return false;
  return FromRocks(status);
}

std::unique_ptr<storage::Iterator> NewRocksIterator(rocksdb::DB& db,
                                                    const rocksdb::ReadOptions& options,
                                                    std::string_view lower,
                                                    std::string_view upper) {
  return std::make_unique<RocksIterator>(db, options, lower, upper);
}

std::unique_ptr<storage::Snapshot> NewRocksSnapshot(rocksdb::DB& db,
                                                    const RangeDeletes& range_deletes,
                                                    Level0& level0) {
  return std::make_unique<RocksSnapshot>(db, range_deletes, level0);
}

std::unique_ptr<storage::Snapshot> NewRocksMemorySnapshot(rocksdb::DB& db, Level0& level0) {
  return std::make_unique<RocksMemorySnapshot>(db, level0);
}

}  // namespace kdb::rocks
