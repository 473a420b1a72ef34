#include "pkg/storage/write_buffer.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/free_memory.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutant.h"
#include "pkg/base/mutex.h"
#include "pkg/base/status.h"
#include "pkg/storage/buffer_batch.h"
#include "pkg/storage/disk_gauge.h"
#include "pkg/storage/engine_caches.h"
#include "pkg/storage/generation.h"
#include "pkg/storage/net_changes.h"
#include "pkg/storage/system_record.h"

namespace kdb::storage {
namespace {

constexpr int kShares = 3;  // of the memory: two generations and a batch
// A longer value is left to readers who have time.
constexpr size_t kMaxQuickValue = 32 << 10;
// This many deleted ranges end a generation: every batch that deletes one copies them all.
constexpr size_t kMostRanges = 1024;
constexpr ptrdiff_t kKeysAhead = 4;  // a prefetch has this long to arrive
// One large write can take a generation this far beyond its size. It is then written at once, and
// not kept once it is written.
constexpr size_t kOversizeBytes = 4 << 20;
// Beyond this, the writer also waits until the engine has flushed it. The next large command would
// otherwise run beside three copies of this one. The largest value stays below it.
constexpr size_t kHugeBytes = 24 << 20;
// A batch that would take a generation this far beyond its size goes straight to the engine.
constexpr size_t kDirectBytes = 48 << 20;
constexpr size_t kBytesPerChange = 80;  // of a generation's bookkeeping, at least
// The pause of a write when the younger generation is three quarters full: a few times what writing
// it to the engine takes.
constexpr std::chrono::nanoseconds kPausePerChange{6000};
constexpr std::chrono::nanoseconds kPausePerByte{10};
constexpr std::chrono::nanoseconds kLongestPause{20'000'000};

// What a moment is looked up in.
struct View {
  Generation younger = {std::make_shared<Memtable>()};
  Generation older;     // may have no table once it is written
  bool written = true;  // `engine` has what `older` holds
  std::shared_ptr<const Reader> engine;
  std::shared_ptr<const Reader> memory;  // the same without its disk
  uint64_t version = 0;                  // of these two, for the value cache
  const DiskGauge* disk = nullptr;
};

std::optional<char> FirstByteAfter(const Memtable::Change& change) {
  return change.deleted ? std::nullopt : std::optional(FirstByteOf(change.value));
}

class Moment final : public Reader {
 public:
  Moment(std::shared_ptr<const View> view, uint64_t number, bool memory_only, EngineCaches& caches)
      : view_(std::move(view)), number_(number), memory_only_(memory_only), caches_(caches) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return Get(key, value, Lookup::kAny);
  }
  absl::StatusOr<bool> GetSmall(std::string_view key, std::string* value) const override {
    return Get(key, value, Lookup::kSmall);
  }
  // kByWriter: this is the newest moment, so the key cache is right about it.
  enum class Lookup : uint8_t { kAny, kSmall, kByWriter };
  absl::StatusOr<bool> Get(std::string_view key, std::string* value, Lookup lookup) const {
    const Memtable::Change* change = Find(key);
    if (change == nullptr) return GetUnchanged(key, value, lookup);
    if (change->deleted) return false;
    if ((memory_only_ || lookup == Lookup::kSmall) && change->value.size() > kMaxQuickValue) {
      return absl::OutOfRangeError("a long value");
    }
    *value = change->value;
    return true;
  }
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override {
    if (const Memtable::Change* change = Find(key)) return FirstByteAfter(*change);
    const KeyCache::Answer known = caches_.FindKey(key, last_version());
    if (known.certain) return known.first_byte;
    return Reader::FirstByte(key);
  }
  // Neither generation may have the key. A prefetch may have left the value in the cache.
  absl::StatusOr<std::optional<char>> FirstByteUnchanged(std::string_view key) const {
    std::string value;
    if (caches_.values().Get(key, last_version(), &value)) return FirstByteOf(value);
    return engine().FirstByte(key);
  }
  void Prefetch(std::span<const std::string_view> keys) const override {
    caches_.values().Prefetch(PrefetchOrMiss(keys));
  }
  std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                        std::string_view upper) const override {
    return WithChanges(engine().NewIterator(lower, upper), lower, upper);
  }
  std::unique_ptr<Iterator> NewScan(std::string_view lower, std::string_view upper) const override {
    return WithChanges(engine().NewScan(lower, upper), lower, upper);
  }

  // Returns the keys that memory probably does not hold.
  std::vector<std::string_view> PrefetchOrMiss(std::span<const std::string_view> keys) const {
    std::vector<Memtable::HashedKey> hashed(keys.begin(), keys.end());
    view_->younger.table->Prefetch(&hashed);
    if (view_->older.table != nullptr) view_->older.table->Prefetch(&hashed);
    std::vector<std::string_view> missed;
    missed.reserve(hashed.size());
    for (const Memtable::HashedKey& key : hashed) missed.push_back(key.key);
    if (!memory_only_ && view_->disk != nullptr && view_->disk->slow()) FetchFromDisk(missed);
    return missed;
  }
  // Of what memory holds; nullptr: the engine has to be asked.
  const Memtable::Change* Find(std::string_view key) const {
    const Memtable::HashedKey hashed(key);
    const Memtable::Change* change = view_->younger.Find(hashed, number_);
    if (change != nullptr || view_->older.table == nullptr) return change;
    return view_->older.Find(hashed, number_);
  }
  const Reader& engine() const { return memory_only_ ? *view_->memory : *view_->engine; }

 private:
  // Up to this version, the engine is right about the keys that neither generation has.
  uint64_t last_version() const { return view_->version + (view_->written ? 0 : 1); }
  // Leaves out the keys of the key ranges, because writes seldom need their values.
  void FetchFromDisk(std::vector<std::string_view> keys) const {
    std::string value;
    std::erase_if(keys, [&](std::string_view key) {
      return caches_.InKeyRanges(key) || caches_.values().Get(key, last_version(), &value);
    });
    if (!keys.empty()) engine().Prefetch(keys);
  }
  absl::StatusOr<bool> GetUnchanged(std::string_view key, std::string* value, Lookup lookup) const {
    if (caches_.values().Get(key, last_version(), value)) return true;
    if (lookup == Lookup::kByWriter && caches_.IsKnownAbsent(key)) return false;
    KDB_ASSIGN_OR_RETURN(const bool found, lookup == Lookup::kSmall ? engine().GetSmall(key, value)
                                                                    : engine().Get(key, value));
    if (found) caches_.ValueMissed(key, *value, view_->version);
    return found;
  }
  std::unique_ptr<Iterator> WithChanges(std::unique_ptr<Iterator> it, std::string_view lower,
                                        std::string_view upper) const {
    if (!view_->written) it = view_->older.Over(std::move(it), number_, lower, upper);
    if (KDB_MUTANT(scan_misses_memory)) return it;
    return view_->younger.Over(std::move(it), number_, lower, upper, view_);
  }

  const std::shared_ptr<const View> view_;
  const Memtable::Pin pin_{*view_->younger.table};  // the older table no longer changes
  const uint64_t number_;
  const bool memory_only_;
  EngineCaches& caches_;
};

// Locks are taken in the order of their declaration.
class BufferedEngine final : public Engine {
 public:
  BufferedEngine(std::unique_ptr<Engine> engine, const BufferOptions& options, Executor& executor)
      : generation_bytes_(options.bytes / kShares),
        engine_(std::move(engine)),
        pause_(options.pause),
        disk_(options.disk),
        role_(executor),
        caches_(*engine_, options, role_) {
    MutexLock lock(caches_.engine_mu());
    caches_.StartLearning();
    Publish(OverEngine(), 0);
  }
  ~BufferedEngine() override { role_.Close(); }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return Now().Get(key, value, Moment::Lookup::kByWriter);
  }
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override {
    const Moment now = Now();
    if (const Memtable::Change* change = now.Find(key)) return FirstByteAfter(*change);
    const KeyCache::Answer known = caches_.keys().Find(key);
    if (known.certain) return known.first_byte;
    KDB_ASSIGN_OR_RETURN(const std::optional<char> found, now.FirstByteUnchanged(key));
    caches_.KeyMissed(key, found);
    return found;
  }
  void Prefetch(std::span<const std::string_view> keys) const override {
    caches_.keys().Prefetch(Now().PrefetchOrMiss(keys));
  }
  std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                        std::string_view upper) const override {
    return Now().NewIterator(lower, upper);
  }
  std::unique_ptr<Iterator> NewScan(std::string_view lower, std::string_view upper) const override {
    return Now().NewScan(lower, upper);
  }
  std::unique_ptr<Snapshot> NewSnapshot() const override { return std::make_unique<Moment>(Now()); }
  std::unique_ptr<Snapshot> NewMemorySnapshot() const override {
    return std::make_unique<Moment>(Now(/*memory_only=*/true));
  }
  std::unique_ptr<WriteBatch> NewBatch() override { return std::make_unique<BufferBatch>(); }

  absl::Status Write(WriteBatch& batch) override {
    auto& changes = static_cast<BufferBatch&>(batch);
    if (changes.bytes() + changes.count() * kBytesPerChange > generation_bytes_ + kDirectBytes) {
      return WriteDirectly(changes);
    }
    Throttle(changes);
    KDB_RETURN_IF_ERROR(MakeRoom());
    std::shared_ptr<const View> view = Append(changes);
    // Writing a generation takes two more copies, so that starts when the caller has freed its own.
    if (view->younger.table->bytes() > generation_bytes_ + kHugeBytes) {
      WhenCleared(changes, [this] { FlushHuge(); });
    } else if (view->written && IsOversize(view->younger)) {
      WhenCleared(changes, [this, write = EndGeneration(std::move(view))]() mutable {
        role_.Post(std::move(write));
      });
    }
    return absl::OkStatus();
  }

  absl::StatusOr<bool> GetPersisted(std::string_view key, std::string* value) const override {
    return engine_->GetPersisted(key, value);
  }
  absl::Status Flush() override {
    KDB_RETURN_IF_ERROR(WriteAll());
    return engine_->Flush();
  }
  absl::Status Checkpoint(const std::string& dir) override {
    KDB_RETURN_IF_ERROR(WriteAll());
    return engine_->Checkpoint(dir);
  }
  absl::StatusOr<std::unique_ptr<Copy>> OpenCopy(const std::string& dir) const override {
    return engine_->OpenCopy(dir);
  }
  uint64_t ApproximateBytes() const override {
    const std::shared_ptr<const View> view = Present();
    const uint64_t waiting = view->written ? 0 : view->older.table->bytes();
    return engine_->ApproximateBytes() + view->younger.table->bytes() + waiting;
  }
  absl::StatusOr<PartitionSizes> ApproximateSizes() const override {
    const std::shared_ptr<const View> view = Present();
    KDB_ASSIGN_OR_RETURN(PartitionSizes sizes, engine_->ApproximateSizes());
    if (!view->written) view->older.table->sizes().AddTo(sizes);
    view->younger.table->sizes().AddTo(sizes);
    return sizes;
  }
  uint64_t UnflushedRangeDeletes() const override {
    const std::shared_ptr<const View> view = Present();
    const uint64_t waiting = view->written ? 0 : view->older.range_count();
    return engine_->UnflushedRangeDeletes() + view->younger.range_count() + waiting;
  }
  void StartCompaction() override {
    role_.Post([this] {
      // Only flushed deletions free space. After an error, the next Write tries again.
      if (!Flush().ok()) failed_ = true;
      engine_->StartCompaction();
    });
  }
  void StopWaiting() override { engine_->StopWaiting(); }

 private:
  std::shared_ptr<const View> Present() const {
    MutexLock lock(mu_);
    return view_;
  }
  // The moment makes its pin under the lock, so Append sees it after the next Publish.
  Moment Now(bool memory_only = false) const {
    MutexLock lock(mu_);
    return {view_, moment_, memory_only, caches_};
  }
  uint64_t LastMoment() const {
    MutexLock lock(mu_);
    return moment_;
  }
  void Publish(std::shared_ptr<const View> view, uint64_t moment) {
    MutexLock lock(mu_);
    view_.swap(view);
    moment_ = moment;
  }
  // Of the engine as it is, with nothing in memory.
  std::shared_ptr<View> OverEngine() const {
    auto view = std::make_shared<View>();
    view->engine = Measured(engine_->NewSnapshot(), disk_);
    view->disk = disk_;
    view->memory = engine_->NewMemorySnapshot();
    view->version = caches_.values().version();
    return view;
  }

  void WhenCleared(BufferBatch& changes, Task task) {
    start_oversize_ = std::make_shared<Task>(std::move(task));
    changes.WhenCleared(start_oversize_);
  }
  void FlushHuge() {
    ReturnFreePages();
    // After an error, the next Write tries again, and tells.
    if (!Flush().ok()) failed_ = true;
    ReturnFreePages();
  }
  // The engine borrows the bytes, so they may be in memory only once. Until it has them all,
  // readers see the view before.
  absl::Status WriteDirectly(BufferBatch& changes) {
    ReturnFreePages();
    MutexLock lock(caches_.engine_mu());
    KDB_RETURN_IF_ERROR(WriteAllLocked());
    const std::unique_ptr<WriteBatch> batch = engine_->NewBatch();
    caches_.AddChanges(NetChanges(changes), Present()->version + 1, *batch);
    absl::Status status = engine_->Write(*batch);
    if (status.ok()) {
      WhenCleared(changes, [this] { FlushHuge(); });
    } else {
      caches_.Forget();
    }
    std::shared_ptr<View> after = OverEngine();
    after->younger = Present()->younger;
    Publish(std::move(after), LastMoment());
    return status;
  }
  // Adds the changes to the younger generation, and returns the view that has them.
  std::shared_ptr<const View> Append(const BufferBatch& changes) {
    MutexLock lock(write_mu_);
    std::shared_ptr<const View> view = Present();
    std::shared_ptr<DeletedRanges> ranges;
    if (changes.has_ranges()) {
      const DeletedRanges* before = view->younger.ranges.get();
      ranges = std::make_shared<DeletedRanges>(before == nullptr ? DeletedRanges() : *before);
      auto next = std::make_shared<View>(*view);
      next->younger.ranges = ranges;
      view = std::move(next);
    }
    view->younger.table->ReuseReplaced();
    const uint64_t moment = AddTo(*view->younger.table, ranges.get(), LastMoment() + 1, changes);
    Publish(view, moment);
    return view;
  }
  // From nothing when the younger generation is half full to the longest pause when it is full.
  void Throttle(const BufferBatch& changes) const {
    if (pause_ == nullptr) return;
    const std::shared_ptr<const View> view = Present();
    const size_t half = generation_bytes_ / 2, bytes = view->younger.table->bytes();
    if (view->written || bytes <= half || bytes >= generation_bytes_) return;
    const std::chrono::nanoseconds usual = static_cast<int64_t>(changes.count()) * kPausePerChange +
                                           static_cast<int64_t>(changes.bytes()) * kPausePerByte;
    const double factor =
        static_cast<double>(bytes - half) / static_cast<double>(generation_bytes_ - bytes);
    const auto pause = std::min<std::chrono::duration<double>>(usual * factor, kLongestPause);
    pause_(std::chrono::duration_cast<std::chrono::nanoseconds>(pause));
  }
  // For the next batch.
  absl::Status MakeRoom() {
    std::shared_ptr<const View> view = Present();
    const bool has_room = view->younger.table->bytes() < generation_bytes_ &&
                          view->younger.range_count() < kMostRanges;
    if (has_room && !failed_) return absl::OkStatus();
    if (!view->written) {
      MutexLock lock(caches_.engine_mu());
      KDB_RETURN_IF_ERROR(WriteOlder());
    }
    role_.Post(EndGeneration(std::move(view)));
    return absl::OkStatus();
  }
  // Returns the task that writes the younger generation of `view`. The older one is written.
  Task EndGeneration(std::shared_ptr<const View> view) {
    BeginGeneration();
    // With the oldest generation, for giving its memory back takes long. Not with the view: the
    // task may outlive the engine, and snapshots must not.
    const bool oversize = IsOversize(view->younger);
    return [this, oversize, oldest = std::exchange(view, nullptr)->older]() mutable {
      oldest = {};
      MutexLock lock(caches_.engine_mu());
      // The next Write tries again, and tells.
      failed_ = !WriteOlder().ok();
      if (oversize) ReturnFreePages();
    };
  }
  // Unless the older one is still to be written.
  void BeginGeneration() {
    MutexLock lock(write_mu_);
    const std::shared_ptr<const View> present = Present();
    if (!present->written) return;
    auto next = std::make_shared<View>(*present);
    next->older = present->younger;
    next->younger = {spare_ ? std::move(spare_)
                            : std::make_shared<Memtable>(UsualKeys(next->older))};
    next->written = false;
    Publish(std::move(next), LastMoment());
  }

  bool IsOversize(const Generation& generation) const {
    return generation.table->bytes() > generation_bytes_ + kOversizeBytes;
  }
  // Says how many keys to expect in later generations. An oversize one is no example for them.
  size_t UsualKeys(const Generation& generation) const {
    return IsOversize(generation) ? 0 : generation.table->keys();
  }
  absl::Status WriteOlder() ABSL_EXCLUSIVE_LOCKS_REQUIRED(caches_.engine_mu()) {
    const std::shared_ptr<const View> before = Present();
    if (before->written) return absl::OkStatus();
    std::unique_ptr<WriteBatch> batch =
        spare_batch_ ? std::move(spare_batch_) : engine_->NewBatch();
    caches_.AddChanges(before->older, before->version + 1, *batch);
    if (KDB_MUTANT(flush_runs_ahead)) AddNewestSystemRecord(*batch);
    KDB_RETURN_IF_ERROR(engine_->Write(*batch));
    failed_ = false;
    batch->Clear();
    if (!IsOversize(before->older)) spare_batch_ = std::move(batch);
    batch.reset();
    std::shared_ptr<View> after = OverEngine();
    if (!IsOversize(before->older)) after->older = before->older;
    // A flush may have ended one generation early.
    const size_t keys = UsualKeys(before->older);
    auto spare = std::make_shared<Memtable>(std::max(keys, std::exchange(written_keys_, keys)));
    MutexLock lock(write_mu_);
    spare_.swap(spare);
    after->younger = Present()->younger;
    Publish(std::move(after), LastMoment());
    return absl::OkStatus();
  }
  // All that was written before the call.
  absl::Status WriteAll() {
    MutexLock lock(caches_.engine_mu());
    return WriteAllLocked();
  }
  absl::Status WriteAllLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(caches_.engine_mu()) {
    KDB_RETURN_IF_ERROR(WriteOlder());
    BeginGeneration();
    return WriteOlder();
  }

  // Returns the last moment that it used. Each range deletion starts a moment, so that it hides the
  // batch's earlier changes but not its later ones. `ranges` may be null if the batch deletes none.
  static uint64_t AddTo(Memtable& table, DeletedRanges* ranges, uint64_t moment,
                        const BufferBatch& changes) {
    // The index is fetched for all keys first: each would wait for memory.
    std::vector<Memtable::HashedKey> keys;
    keys.reserve(changes.count());
    changes.ForEach([&](const BufferBatch::Change& change) {
      table.PrefetchIndex(keys.emplace_back(change.key));
    });
    auto key = keys.begin();
    changes.ForEach([&](const BufferBatch::Change& change) {
      if (keys.end() - key > 2 * kKeysAhead) table.PrefetchRecord(key[2 * kKeysAhead]);
      if (keys.end() - key > kKeysAhead) table.PrefetchChange(key[kKeysAhead]);
      if (change.kind == BufferBatch::Kind::kDeleteRange) {
        ranges->Add(change.key, change.value, ++moment);
        table.sizes().DeleteRange(change.key, change.value, moment);
      } else if (change.kind == BufferBatch::Kind::kDelete) {
        table.Delete(moment, *key);
      } else {
        table.Put(moment, *key, change.value, /*is_new=*/change.kind == BufferBatch::Kind::kInsert);
      }
      ++key;
    });
    return moment;
  }
  // For a mutant.
  void AddNewestSystemRecord(WriteBatch& batch) const {
    std::string record;
    const absl::StatusOr<bool> found = Get(SystemRecordKey(), &record);
    if (found.ok() && *found) batch.Put(SystemRecordKey(), record);
  }

  const size_t generation_bytes_;
  const std::unique_ptr<Engine> engine_;
  const std::function<void(std::chrono::nanoseconds)> pause_;
  DiskGauge* const disk_;
  std::atomic<bool> failed_ = false;  // to write the older generation
  GatedExecutor role_;
  std::shared_ptr<Task> start_oversize_;  // used by the writer; its batch may outlive the engine

  // Its lock is held while the older generation is written to engine_.
  mutable EngineCaches caches_;
  size_t written_keys_ ABSL_GUARDED_BY(caches_.engine_mu()) = 0;  // of the last generation
  // A new batch would grow by copying, and take a page fault for every 4 KiB.
  std::unique_ptr<WriteBatch> spare_batch_ ABSL_GUARDED_BY(caches_.engine_mu());
  // Guards writes to the younger generation, and its replacement.
  Mutex write_mu_;
  // The next generation, made ahead: clearing its index takes long.
  std::shared_ptr<Memtable> spare_ ABSL_GUARDED_BY(write_mu_);
  mutable Mutex mu_;
  std::shared_ptr<const View> view_ ABSL_GUARDED_BY(mu_);
  uint64_t moment_ ABSL_GUARDED_BY(mu_) = 0;  // up to which readers see
};

}  // namespace

std::unique_ptr<Engine> NewBufferedEngine(std::unique_ptr<Engine> engine,
                                          const BufferOptions& options, Executor& executor) {
  return std::make_unique<BufferedEngine>(std::move(engine), options, executor);
}

}  // namespace kdb::storage
