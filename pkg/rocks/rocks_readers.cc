#include "pkg/rocks/rocks_readers.h"

#include <rocksdb/perf_context.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/rocks/table_read_check.h"
#include "pkg/storage/failed_iterator.h"
#include "pkg/storage/without_waiting.h"

namespace kdb::rocks {
namespace {

std::string_view ToView(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

// An iterator that passes this many more tombstones than records has its range compacted.
constexpr uint64_t kTooManyTombstones = 10'000;

class RocksIterator final : public storage::Iterator {
 public:
  // `reclaimer` may be null.
  RocksIterator(rocksdb::DB& db, rocksdb::ReadOptions options, std::string_view lower,
                std::string_view upper, Reclaimer* reclaimer = nullptr)
      : db_(db),
        reclaimer_(reclaimer),
        lower_(lower),
        upper_(upper),
        lower_slice_(lower_),
        upper_slice_(upper_),
        options_(std::move(options)) {
    if (!lower_.empty()) options_.iterate_lower_bound = &lower_slice_;
    if (!upper_.empty()) options_.iterate_upper_bound = &upper_slice_;
    it_ = check_.NewIterator(db, options_);
  }

  bool Valid() const override { return check_.status().ok() && it_->Valid(); }
  void SeekToFirst() override {
    Forward([&] { it_->SeekToFirst(); });
  }
  void SeekToLast() override {
    Move([&] { it_->SeekToLast(); });
  }
  // RocksDB steps one by one over records that are range-deleted or newer than the snapshot. A
  // caller that seeks once for each slot would pass the same ones every time, so a seek that cannot
  // move the iterator is left out.
  void Seek(std::string_view key) override {
    if (EndsHere(key)) return;
    sought_ = key;
    Forward([&] { it_->Seek(sought_); });
    at_sought_ = true;
  }
  void SeekForPrev(std::string_view key) override {
    Move([&] { it_->SeekForPrev(ToSlice(key)); });
  }
  void Next() override {
    Forward([&] { it_->Next(); });
  }
  void Prev() override {
    Move([&] { it_->Prev(); });
  }
  std::string_view key() const override { return ToView(it_->key()); }
  std::string_view value() const override { return ToView(it_->value()); }
  absl::Status status() const override {
    // If RocksDB has kept an error, it knows more about the cause than the check does.
    const rocksdb::Status kept = it_->status();
    const bool at_limit = options_.max_skippable_internal_keys > 0 && kept.IsIncomplete();
    return kept.ok() || at_limit ? check_.status() : FromRocks(kept);
  }

  void LimitSkips(size_t most) override {
    if (options_.snapshot == nullptr) return;  // a new iterator would see another moment
    options_.max_skippable_internal_keys = most;
    it_ = check_.NewIterator(db_, options_);
  }
  std::optional<std::string_view> gave_up_at() const override { return gave_up_at_; }

 private:
  template <typename Step>
  void Forward(Step step) {
    const uint64_t& skipped = rocksdb::get_perf_context()->internal_delete_skipped_count;
    const uint64_t before = skipped;
    gave_up_at_.reset();
    Move(step);
    if (!check_.status().ok()) return;
    if (options_.max_skippable_internal_keys > 0 && it_->status().IsIncomplete()) {
      std::string reached;
      if (!it_->GetProperty("rocksdb.iterator.internal-key", &reached).ok()) reached.clear();
      gave_up_at_ = std::max(reached, lower_);
    }
    tombstones_ = std::max<uint64_t>(tombstones_ + skipped - before, 1) - 1;
    if (tombstones_ < kTooManyTombstones || reclaimer_ == nullptr) return;
    tombstones_ = 0;
    reclaimer_->NoteTombstones(std::max(sought_, lower_), Valid() ? key() : upper_);
  }
  template <typename Step>
  void Move(Step step) {
    at_sought_ = false;
    check_.Run(step);
  }
  // Tells whether a seek of `target` would end where the last one did.
  bool EndsHere(std::string_view target) const {
    if (!at_sought_ || target < sought_) return false;
    return Valid() ? target <= key() : it_->status().ok();
  }

  rocksdb::DB& db_;
  Reclaimer* const reclaimer_;
  const std::string lower_;
  const std::string upper_;
  const rocksdb::Slice lower_slice_;
  const rocksdb::Slice upper_slice_;
  rocksdb::ReadOptions options_;
  TableReadCheck check_;
  std::unique_ptr<rocksdb::Iterator> it_;
  std::optional<std::string> gave_up_at_;
  uint64_t tombstones_ = 0;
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
  rocksdb::PinnableSlice found(value);  // a cached blob is not copied
  const rocksdb::Status status = db.Get(options, db.DefaultColumnFamily(), ToSlice(key), &found);
  if (status.IsNotFound()) return false;
  if (!status.ok()) return FromRocks(status);
  // If the key's table is not open, RocksDB says OK and leaves the value alone. A large value
  // counts as a miss even before it is flushed to a blob file.
  if (found.empty() || found.size() >= kMinBlobBytes) {
    return absl::OutOfRangeError("not in memory");
  }
  if (found.IsPinned()) value->assign(found.data(), found.size());
  return true;
}

// RocksDB goes on after some failed reads. The value cache would keep what it finds then, and log
// entries would be applied to that.
absl::StatusOr<bool> UnlessMissed(absl::FunctionRef<absl::StatusOr<bool>()> look_up) {
  using storage::WithoutWaiting;
  absl::StatusOr<bool> found = look_up();
  const WithoutWaiting* const attempt = WithoutWaiting::current();
  const bool missed = attempt != nullptr && attempt->miss() != WithoutWaiting::Miss::kNone;
  if (found.ok() && missed) return absl::OutOfRangeError("not in memory");
  return found;
}

class RocksSnapshot final : public storage::Reader {
 public:
  RocksSnapshot(rocksdb::DB& db, Level0& level0, Reclaimer& reclaimer, ReadPool& pool)
      : db_(db), level0_(level0), reclaimer_(reclaimer), pool_(pool) {
    options_.snapshot = db_.GetSnapshot();
  }
  ~RocksSnapshot() override { db_.ReleaseSnapshot(options_.snapshot); }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    level0_.NoteGet();
    return UnlessMissed([&] { return GetFrom(db_, options_, key, value); });
  }
  absl::StatusOr<bool> GetSmall(std::string_view key, std::string* value) const override {
    level0_.NoteGet();
    return UnlessMissed([&] { return CopySmall(key, value); });
  }
  // Starts to load the keys' blocks. If that takes threads, it waits for them.
  void Prefetch(std::span<const std::string_view> keys) const override {
    using storage::WithoutWaiting;
    std::vector<std::string_view> refused;
    for (const std::string_view key : keys) {
      const WithoutWaiting attempt;
      Load(key);
      if (attempt.miss() == WithoutWaiting::Miss::kRefused) refused.push_back(key);
    }
    if (refused.size() < 2 || WithoutWaiting::current() != nullptr || pool_.crowded()) return;
    pool_.ForEach(refused, [this](std::string_view key) { Load(key); });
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
  rocksdb::Status FindSmall(std::string_view key, rocksdb::PinnableSlice* found) const {
    const WithoutBlobs small;
    return db_.Get(options_, db_.DefaultColumnFamily(), ToSlice(key), found);
  }
  absl::StatusOr<bool> CopySmall(std::string_view key, std::string* value) const {
    rocksdb::PinnableSlice found(value);
    const rocksdb::Status status = FindSmall(key, &found);
    if (status.IsNotFound()) return false;
    if (!status.ok()) return FromRocks(status);
    // It was in memory. The caller must not keep it while it waits for others.
    if (found.size() >= kMinBlobBytes) return absl::OutOfRangeError("a large value");
    if (found.IsPinned()) value->assign(found.data(), found.size());
    return true;
  }
  // The Get that needs the record reads it again, and reports the error.
  void Load(std::string_view key) const {
    rocksdb::PinnableSlice found;
    FindSmall(key, &found).PermitUncheckedError();
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower, std::string_view upper,
                                                 bool fill_cache) const {
    level0_.NoteIterator();
    rocksdb::ReadOptions options = options_;
    options.fill_cache = fill_cache;
    return std::make_unique<RocksIterator>(db_, options, lower, upper, &reclaimer_);
  }

  rocksdb::DB& db_;
  Level0& level0_;
  Reclaimer& reclaimer_;
  ReadPool& pool_;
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
  // An iterator of RocksDB 7.8 might pass over a block that memory lacks, without an error.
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

std::unique_ptr<storage::Snapshot> NewRocksSnapshot(rocksdb::DB& db, Level0& level0,
                                                    Reclaimer& reclaimer, ReadPool& pool) {
  return std::make_unique<RocksSnapshot>(db, level0, reclaimer, pool);
}

std::unique_ptr<storage::Snapshot> NewRocksMemorySnapshot(rocksdb::DB& db, Level0& level0) {
  return std::make_unique<RocksMemorySnapshot>(db, level0);
}

}  // namespace kdb::rocks
